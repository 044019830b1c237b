package scripts

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Inspect reads a lock's key, and those of its side keys that the server allows.
func Inspect(key string) *Call {
	var call *Call
	for _, prefixes := range [][]string{nil, {queuePrefix}, {counterPrefix}, {counterPrefix, queuePrefix}} {
		fuller := newCall(inspect, withSideKeys([]string{key}, prefixes...))
		fuller.Bare, call = call, fuller
	}
	return call
}

// Peek is [Inspect] without the side keys, for a caller that acts on the holder. So it also finds out
// whether the key is [Inspected.Stale].
func Peek(key string) *Call { return newCall(inspect, []string{key}, "peek") }

// Guardable fails if the failover guard could not work on the server of the key.
func Guardable(key string) *Call { return newCall(guardable, []string{key}, "TIME") }

// ConfirmInfo is [Guardable] for INFO alone. Its reply is the INFO that a script sees.
func ConfirmInfo(key string) *Call { return newCall(guardable, []string{key}) }

// UseUndeclared fails as [Guard.AtHome] would if the server of the key lets scripts use only declared keys.
func UseUndeclared(key string) *Call {
	return newCall(guardable, []string{key}, homes, inSlot(sideKey(calledPrefix, ofLock, key)))
}

// TriesGuard reports whether the call comes from [Guardable], [ConfirmInfo] or [UseUndeclared].
func (c *Call) TriesGuard() bool { return c.Script == guardable }

// Inspected is the state of one key on a node.
type Inspected struct {
	Held  bool
	Value string
	TTL   time.Duration // [Forever] if it never ends
	Fence int64         // the fencing counter, below 2^53; 0: none
	// Waiters is how many are in the key's queue. Dead ones stay there until their turn.
	// Those with a [PermitSuffix] are left to [InspectSemaphore].
	Waiters int
	// Stale says that a replica has shown the key, so its master may have deleted it. Only [Peek] sets it.
	Stale bool
	// Err is why the key cannot be a lock's, or may not be read.
	Err error
}

// The TTLs with a meaning of their own, beside -1 for [Forever].
const (
	ttlFree    = -2
	ttlTrouble = -3
)

// ParseInspect reads the reply to [Inspect].
func ParseInspect(reply any) (Inspected, error) {
	elements, _ := reply.([]any)
	stale := len(elements) == 5 && elements[4] == int64(1)
	if len(elements) != 4 && !stale {
		return Inspected{}, unexpected(inspect, reply)
	}

	value, isText := elements[0].([]byte)
	ttl, isTTL := parseTTL(elements[1])
	fence, isFence := elements[2].(int64)
	waiters, isCount := elements[3].(int64)
	if !isText || !isFence || fence < 0 || fence >= maxFence || !isCount || waiters < 0 || waiters >= maxWaiters {
		return Inspected{}, unexpected(inspect, reply)
	}

	key := Inspected{Fence: fence, Waiters: int(waiters), Stale: stale}
	switch {
	case isTTL:
		key.Held, key.Value, key.TTL = true, string(value), ttl
	case elements[1] == int64(ttlTrouble):
		key.Err = errors.New(printable(value))
	case elements[1] != int64(ttlFree):
		return Inspected{}, unexpected(inspect, reply)
	}
	return key, nil
}

// InspectSemaphore counts the processes in the queue of a [SemaphoreKey]. It counts none if the
// server refuses the side key.
func InspectSemaphore(key string) *Call {
	const mode = "semaphore"
	call := newCall(inspect, []string{key, sideKey(queuePrefix, ofSemaphore, key)}, mode)
	call.Bare = newCall(inspect, []string{key}, mode)
	return call
}

// ParseSemaphore reads the reply to [InspectSemaphore].
func ParseSemaphore(reply any) (waiters int, err error) {
	count, ok := reply.(int64)
	if !ok || count < 0 || count >= maxWaiters {
		return 0, unexpected(inspect, reply)
	}
	return int(count), nil
}

// InspectReaders counts the readers of a lock, and names up to limit of them.
func InspectReaders(key string, limit int) *Call {
	call := newCall(inspect, readerKeys(key), limit)
	call.Bare = newCall(inspect, []string{key}, limit) // so that nobody waits for a slot to move
	return call
}

// UnlistedReaders is the token that stands for all readers that are missing from a node's list.
const UnlistedReaders = "*"

// Readers are the readers of one key on a node, without those that have expired.
type Readers struct {
	Count    int                      // how many are listed
	TTLs     map[string]time.Duration // of those that were named, by token
	Unlisted bool                     // there may be others
}

// ParseReaders reads the reply to [InspectReaders]. It fails if the server refused the side key.
func ParseReaders(reply any) (Readers, error) {
	elements, _ := reply.([]any)
	if len(elements) != 4 {
		return Readers{}, unexpected(inspect, reply)
	}

	count, isCount := elements[0].(int64)
	unlisted, isFlag := elements[1].(int64)
	now, isTime := elements[2].(int64)
	pairs, isList := elements[3].([]any)
	if !isCount || count < 0 || count > math.MaxInt32 || !isFlag || !isTime || !isList || len(pairs)%2 != 0 {
		return Readers{}, unexpected(inspect, reply)
	}

	readers := Readers{Count: int(count), TTLs: make(map[string]time.Duration), Unlisted: unlisted != 0}
	for pair := range slices.Chunk(pairs, 2) {
		token, isText := pair[0].([]byte)
		end, isScore := parseScore(pair[1])
		left := end - float64(now)
		if inRange := left >= 0 && left < float64(Forever/time.Millisecond); !isText || !isScore || !inRange {
			return Readers{}, unexpected(inspect, reply)
		}
		if string(token) != UnlistedReaders {
			readers.TTLs[string(token)] = time.Duration(left) * time.Millisecond
		}
	}
	return readers, nil
}

// parseScore reads a score that a script has passed on. In the scripts of Redis a score is a string.
// In those of Dragonfly it is a number, so a whole one reaches the client as an integer.
func parseScore(element any) (float64, bool) {
	switch score := element.(type) {
	case int64:
		return float64(score), true
	case []byte:
		number, err := strconv.ParseFloat(string(score), 64)
		return number, err == nil
	}
	return 0, false
}

// printable returns a node's text as one short line.
func printable(text []byte) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, string(text[:min(len(text), 200)]))
}
