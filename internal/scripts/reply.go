package scripts

import (
	"fmt"
	"time"
)

// Forever is the [Acquired.Wait] of a holder whose key never expires.
const Forever time.Duration = 1<<63 - 1

// Acquired is the reply to [Acquire].
type Acquired struct {
	Granted bool
	// Fence is the fencing counter after the vote, below 2^53; 0 without fencing.
	Fence int64
	// Wait is the longest remaining TTL of a holder; [Forever] if one never ends. Only for refused votes.
	Wait time.Duration
	// Held lists the positions of the keys that others hold. Only for refused votes.
	Held []int
	// Owner is the label of a holder, unchecked: other clients can write what looks like a token. Foreign says that a
	// holder uses another library, which calls no waiter. Only for refused votes.
	Owner   string
	Foreign bool
	// ID is the beginning of that holder's token, of the readers' marker, or of a foreign value's hash.
	ID string
	// Mark is the character of that holder's token which has its mark, or 0; see package token.
	Mark byte
	// Shared says that readers hold a key, and Barred that a waiting writer keeps new readers out.
	Shared, Barred bool
}

// maxFence is where the exact numbers of Lua end. No script returns more. A node that did
// would use up the numbers of all nodes, which are raised to the largest of a quorum.
const maxFence = 1 << 53

// idLength is the length of an [Acquired.ID], at most.
const idLength = 12

// ParseAcquire reads the reply to [Acquire] of keys keys.
func ParseAcquire(reply any, keys int) (Acquired, error) {
	switch r := reply.(type) {
	case int64:
		if r >= 0 && r < maxFence {
			return Acquired{Granted: true, Fence: r}, nil
		}
	case []any:
		return parseHolder(r, keys)
	}
	return Acquired{}, unexpected(acquire, reply)
}

func parseHolder(reply []any, keys int) (Acquired, error) {
	if len(reply) < 4 {
		return Acquired{}, unexpected(acquire, reply)
	}

	wait, isTTL := parseTTL(reply[0])
	owner, isLabel := reply[1].([]byte)
	foreign, shared, barred := reply[1] == nil, reply[1] == int64(1), reply[1] == int64(2)
	id, isID := reply[2].([]byte)
	held, isHeld := parsePositions(reply[3:], keys)
	if !isTTL || !isLabel && !foreign && !shared && !barred || !isID || len(id) > idLength || !isHeld {
		return Acquired{}, unexpected(acquire, reply)
	}

	holder := Acquired{Wait: wait, ID: string(id), Foreign: foreign, Shared: shared, Barred: barred, Held: held}
	if len(owner) >= 2 && owner[0] != 0 && owner[1] == '.' {
		holder.Mark, holder.Owner = owner[0], string(owner[2:])
	}
	return holder, nil
}

// parsePositions reads positions in KEYS, which begin with 1.
func parsePositions(elements []any, keys int) ([]int, bool) {
	if len(elements) > keys {
		return nil, false
	}

	positions := make([]int, len(elements))
	for i, element := range elements {
		position, ok := element.(int64)
		if !ok || position < 1 || position > int64(keys) {
			return nil, false
		}
		positions[i] = int(position) - 1
	}
	return positions, true
}

// parseTTL reads milliseconds, or -1 for [Forever]. So long is also what no duration can hold: others may have set it.
func parseTTL(element any) (time.Duration, bool) {
	ms, ok := element.(int64)
	switch {
	case ok && (ms == -1 || ms >= int64(Forever/time.Millisecond)):
		return Forever, true
	case ok && ms >= 0:
		return time.Duration(ms) * time.Millisecond, true
	}
	return 0, false
}

// Hold is the state of keys that should hold a token, as the scripts reply it.
type Hold int64

// The states that [Renew] distinguishes.
const (
	Ours    Hold = 1  // every key holds the token
	Missing Hold = 0  // a key is gone, none holds something else
	Others  Hold = -1 // a key holds something else
)

// ParseRenew reads the reply to [Renew]. That to [Confirm] has the same numbers, without [Others].
func ParseRenew(reply any) (Hold, error) {
	if n, ok := reply.(int64); ok && n >= -1 && n <= 1 {
		return Hold(n), nil
	}
	return Missing, unexpected(renew, reply)
}

// Released is the reply to [Release].
type Released struct {
	Deleted int           // how many of the keys held the token
	Called  []int         // positions of the keys for which a waiter was called
	Coming  time.Duration // by then all of them have come
	// Deferred says that a reader is still listed, because the list could not be reached.
	Deferred bool
	// Unwanted says to a call from [Call.OfPermit] that [ReturnPermit] would find nothing to do.
	Unwanted bool
}

// unwanted is the reply for that. It is UNWANTED in the Lua.
const unwanted = -2

// ParseRelease reads the reply to [Release] of keys keys.
func ParseRelease(reply any, keys int) (Released, error) {
	if reply == int64(-1) {
		return Released{Deferred: true}, nil
	}
	if reply == int64(unwanted) && keys == 1 {
		return Released{Deleted: 1, Unwanted: true}, nil
	}

	var released Released
	count, right := reply, true
	if r, ok := reply.([]any); ok && len(r) > 2 {
		var isTime bool
		released.Coming, isTime = parseTTL(r[1])
		released.Called, right = parsePositions(r[2:], keys)
		count, right = r[0], right && isTime
	}

	if n, ok := count.(int64); ok && right && n >= 0 && n <= int64(keys) {
		released.Deleted = int(n)
		return released, nil
	}
	return Released{}, unexpected(release, reply)
}

// unexpected returns an error with the beginning of the reply, which may be large.
func unexpected(script *Script, reply any) error {
	text := fmt.Sprintf("%T", reply)
	switch r := reply.(type) {
	case int64:
		text = fmt.Sprintf("%d", r)
	case string, []byte:
		text = fmt.Sprintf("%.64q", r)
	case []any:
		text = fmt.Sprintf("array of %d", len(r))
	}
	return fmt.Errorf("unexpected reply to the %s script: %s", script.Name, text)
}
