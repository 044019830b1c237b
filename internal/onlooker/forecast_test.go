package onlooker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/onlooker"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
)

// stored is a value of one of the guard's keys, with places for the server's ids and a time. "" is a missing key.
type stored struct {
	value string
	age   time.Duration
}

// The forecast repeats the conclusions of the guard's Lua, so this holds the two together.
func TestAForecastAgreesWithWhatAClientThenMeets(t *testing.T) {
	var markers, counts []stored
	for _, age := range []time.Duration{time.Hour, time.Second, -time.Hour} {
		markers = append(markers, stored{"MARKER TIME", age}, stored{"other TIME", age})
		counts = append(counts, stored{"0 TIME RUN", age}, stored{"7 TIME RUN", age}, stored{"7 TIME other", age})
	}

	for _, marker := range append(markers, stored{}, stored{value: "nonsense"}) {
		for _, count := range append(counts, stored{}, stored{value: "nonsense"}) {
			t.Run(fmt.Sprint(marker, count), func(t *testing.T) {
				synctest.Test(harness.Parallel(t), func(t *testing.T) { compareForecast(t, marker, count) })
			})
		}
	}
}

func compareForecast(t *testing.T, marker, count stored) {
	t.Helper()
	c := harness.NewCluster(t, 1)
	l := harness.ColdLocker(t, c, redlock.WithFailoverGuard(redlock.DefaultTTL))
	tool := onlooker.Of(node.SetOf(l))
	server := tool.Nodes[0].Server(harness.Job)

	conn, err := server.Connect(t.Context())
	require.NoError(t, err)
	defer conn.Close()
	text, err := redis.String(conn.Do("INFO"))
	require.NoError(t, err)
	ids := info.Parse(text)

	keys := []string{scripts.Guard{}.Keys()[0], scripts.EvictionCheck{}.Key()}
	for i, s := range []stored{marker, count} {
		at := fmt.Sprint(time.Now().Add(-s.age).UnixMilli())
		c.Node(0).Delete(keys[i])
		if s.value != "" {
			c.Node(0).Set(keys[i], strings.NewReplacer("MARKER", ids["master_replid"], "RUN", ids["run_id"], "TIME", at).Replace(s.value), 0)
		}
	}
	values := func() (all []string) {
		for _, key := range keys {
			value, _, _ := c.Node(0).Get(key)
			all = append(all, value)
		}
		return all
	}

	before := values()
	f := onlooker.PartOf(tool, tool.Lists.Current).Forecast(t.Context(), server)
	require.Equal(t, before, values(), "the forecast has written")

	_, err = l.TryAcquire(t.Context(), harness.Job)
	assert.Equal(t, !slices.Equal(before, values()), f.Due, "whether the client begins a pause")
	assert.Equal(t, err != nil, f.Due || f.Pause() != nil, "the client has met: %v", err)
}
