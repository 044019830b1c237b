package show

import (
	"fmt"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/redlock/admin"
)

// PausesText has a line for each node of a status with some time left of the guard's pause.
func PausesText(s *admin.Status, pauses []time.Duration) string {
	var t strings.Builder
	for i, left := range pauses {
		if n := &s.Nodes[i]; left > 0 {
			fmt.Fprintf(&t, "the guard pauses new locks on %s for another %v\n", nodeLabel(n.Addr, n.List), refusal.RoundUp(left))
		}
	}
	return t.String()
}

// WithPauses is [PausesText] for JSON.
func (r StatusReport) WithPauses(pauses []time.Duration) StatusReport {
	for i, left := range pauses {
		r.Nodes[i].Pause = left.Milliseconds()
	}
	return r
}
