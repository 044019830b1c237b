package scripts

import (
	"slices"
	"strconv"
	"strings"

	"github.com/redquorum/go-redlock/internal/slots"
)

// homes is the argument that marks a call from [Guard.AtHome]. It is HOMES in the Lua.
const homes = "homes"

// AtHome returns a call from [Guard.InTerm] for a master of a cluster whose locks are in all slots; see
// lua/homes.lua. It does not declare the guard's keys, but finds them in a slot that the master owns.
// Any other call is returned as it is.
//
// The master must have been told of the lock's slot. With listing, the call tells it of all its slots.
func (g Guard) AtHome(c *Call, owned *slots.Set, listing bool) *Call {
	if c.Script == nil || !c.Script.isGuard {
		return c
	}

	marker := g.marker()
	var slot, list string
	if c.Key != marker {
		slot = strconv.Itoa(slots.Of(c.Key))
	}
	if listing {
		list = owned.String()
	}

	with := *c
	with.keys = slices.Index(c.Args[1:1+c.keys], any(marker))
	where := []any{homeStem(g.KeyPrefix, owned.Homes[1]), homeStem(g.KeyPrefix, owned.Homes[0]), c.keys - with.keys, slot, list, homes}
	with.setArgs(c.Args[1:1+with.keys], c.Args[1+c.keys:], where)
	return &with
}

// HomeKeys returns a pattern for the keys that [Guard.AtHome] uses.
func (g Guard) HomeKeys() string {
	return strings.Replace(homeStem(g.KeyPrefix, 0), slots.Tag(0), "{*}", 1) + "*"
}

// ParseNoHome reads why a server has refused the keys of [Guard.AtHome], from an error reply without its
// generic beginning.
func ParseNoHome(text string) (reason string, refused bool) {
	return strings.CutPrefix(text, "NOHOME ")
}
