package redlock

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/redquorum/go-redlock/internal/refusal"
)

// spansSlots reports whether a server has refused a script because the names are in different slots.
func (t *target) spansSlots(err error) bool {
	return len(t.names) > 1 && refusal.Of(err) == refusal.CrossSlot
}

// adviseHashTag adds to such a refusal how to write the names instead.
func (t *target) adviseHashTag(err error) error {
	const few = 3
	tag, _, _ := strings.Cut(strings.NewReplacer("{", "", "}", "").Replace(t.names[0]), ":")
	var tagged []string
	for _, name := range t.names[:min(len(t.names), few)] {
		tagged = append(tagged, "{"+cmp.Or(tag, "locks")+"}:"+strings.TrimPrefix(name, tag+":"))
	}
	return fmt.Errorf("%w: give the names a common hash tag in all clients, as in %s", err, quoted(tagged))
}
