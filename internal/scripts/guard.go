package scripts

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Guard is the failover guard of a server; see lua/guard.lua.
type Guard struct {
	KeyPrefix string        // of the locks that it covers
	Pause     time.Duration // for how long nothing is granted after locks may have been forgotten
	Linger    time.Duration // for how long a key outlasts its lock, unless it is released
}

func (g Guard) marker() string { return guardPrefix + g.KeyPrefix }

// Keys returns the keys of the guard: its marker, and that of the [Term].
func (g Guard) Keys() []string { return []string{g.marker(), termKey(g.KeyPrefix)} }

// Protect returns c under the guard. Only a call with an [Effect] changes, and a check, which must
// give the same reply as a renewal.
func (g Guard) Protect(c *Call) *Call {
	if c == nil || c.Effect == 0 && !c.renews() {
		return c
	}
	c = g.lingering(c)
	c.Bare = g.Protect(c.Bare)
	if !c.SetsKeys() {
		return c
	}
	keys := c.keys
	protected := *c
	protected.Script, protected.keys = c.Script.guarded, keys+1
	protected.Size += len(g.marker()) + 3*argSize
	protected.Args = slices.Concat([]any{keys + 1}, c.Args[1:1+keys], []any{g.marker()}, c.Args[1+keys:], []any{milliseconds(g.Pause), noTerm})
	return &protected
}

// lingering adds g.Linger to the TTL that c gives its keys, if it gives one. A key that only
// lingers cannot be prolonged: an old master may be about to drop its copy.
func (g Guard) lingering(c *Call) *Call {
	at := c.keys + 2 // behind the keys and the token
	longer := *c
	longer.Args = slices.Clone(c.Args)
	if ttl := c.Args[at].(int64); ttl > 0 {
		longer.Args[at] = ttl + milliseconds(g.Linger)
	}
	if c.Effect == Prolongs || c.renews() {
		if at == len(c.Args)-1 {
			longer.Args = append(longer.Args, "") // no fencing
		}
		longer.Args = append(longer.Args, milliseconds(g.Linger))
		longer.Size += 2 * argSize
	}
	return &longer
}

// Check asks for a [GuardState]. It starts the pause if nobody has noticed a failover yet.
func (g Guard) Check() *Call {
	return newCall(guarded, []string{g.marker()}, milliseconds(g.Pause), noTerm)
}

// Verify is a [Guard.Check] on which a lock depends. It has the effect of a renewal, so that it is sent
// only to a server for which there is a proof.
func (g Guard) Verify() *Call {
	call := g.Check()
	call.Effect = Prolongs
	return call
}

// A Term is a period in which Sentinels or the members of a cluster name one master without a break.
type Term struct {
	Epoch uint64 // the config epoch on which a majority agrees
	// RunID is set in a cluster, where a replica that starts from a snapshot can be promoted with the
	// replication id that is in the marker.
	RunID string
}

// noTerm is the argument for a server that is reached by a name or a proxy.
const noTerm = ""

func (t Term) String() string {
	return strings.TrimSpace(strconv.FormatUint(t.Epoch, 10) + " " + t.RunID)
}

// InTerm returns a [Guard.Check], or a call from [Guard.Protect], that also begins a pause if the
// server has last been used in another term. A call that no pause affects is returned as it is.
func (g Guard) InTerm(c *Call, t Term) *Call {
	if c.Script == nil || !c.Script.isGuard {
		return c
	}
	with := *c
	with.keys++
	with.Args = slices.Concat([]any{with.keys}, c.Args[1:1+c.keys], []any{termKey(g.KeyPrefix)}, c.Args[1+c.keys:len(c.Args)-1], []any{t.String()})
	return &with
}

// GuardState is the reply to [Guard.Check].
type GuardState struct {
	Left          time.Duration // of the pause; 0 if the server grants locks
	ReplicationID string
}

// ParseGuard reads a [GuardState].
func ParseGuard(reply any) (GuardState, error) {
	if r, ok := reply.([]any); ok && len(r) == 2 {
		left, isTime := parseTTL(r[0])
		if id, isText := r[1].([]byte); isTime && isText {
			return GuardState{left, string(id)}, nil
		}
	}
	return GuardState{}, unexpected(guarded, reply)
}

// ParsePaused reads how much of the pause is left from an error reply without its generic beginning, if it is about that.
func ParsePaused(text string) (left time.Duration, paused bool) {
	number, paused := strings.CutPrefix(text, "PAUSED ")
	ms, err := strconv.ParseInt(number, 10, 64)
	if !paused || err != nil || ms <= 0 {
		return 0, false
	}
	return parseTTL(ms)
}
