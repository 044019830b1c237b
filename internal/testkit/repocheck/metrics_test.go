package repocheck_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// A Prometheus registry fails the whole scrape if one name has two help texts. This test is in
// neither adapter, because Go's test cache ignores the files outside a test's module.
func TestANameThatBothAdaptersExportHasOneDescription(t *testing.T) {
	helps := make(map[string]string)
	prometheus := read(t, "adapters/prometheus/vectors.go") + read(t, "adapters/prometheus/node.go")
	for _, match := range regexp.MustCompile(`"(redlock_\w+)", "([^"]+)"`).FindAllStringSubmatch(prometheus, -1) {
		helps[match[1]] = match[2]
	}
	suffixes := map[string]string{"counter": "_total", "histogram": "_seconds"}
	instrument := regexp.MustCompile(`(?s)(\w+)\(\s*"(redlock\.[\w.]+)",.*?"([^"]+)",?\s*\)`)
	shared := 0
	for _, match := range instrument.FindAllStringSubmatch(read(t, "adapters/otel/metrics.go"), -1) {
		name := strings.ReplaceAll(match[2], ".", "_") + suffixes[match[1]]
		if help, ok := helps[name]; ok {
			shared++
			assert.Equal(t, help, match[3], name)
		}
	}
	assert.Equal(t, 12, shared, "only the three durations have names of their own")
}
