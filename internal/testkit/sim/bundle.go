package sim

import (
	"slices"

	"github.com/redquorum/go-redlock/internal/scripts"
)

// A call has the keys and arguments of one script call.
type call struct{ keys, args []string }

func isBundle(args []string) bool { return len(args) > 1 && args[1] == scripts.Bundle }

// callsIn returns the calls of a bundle as they would have been sent alone, or else the one call of a command.
func callsIn(keys, args []string) []call {
	if !isBundle(args) {
		return []call{{keys, args}}
	}

	count, own := int(number(args[0])), len(keys)
	if marker := slices.IndexFunc(keys, scripts.IsGuardMarker); marker >= 0 {
		own = marker // The guard's keys come last.
	}

	calls, width := make([]call, count), own/count
	for i := range calls {
		calls[i] = call{slices.Concat(keys[i*width:(i+1)*width], keys[own:]), slices.Concat(args[2+i:3+i], args[2+count:])}
	}
	return calls
}

// Bundles returns how many bundles the node has executed.
func (n *Node) Bundles() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.bundles
}
