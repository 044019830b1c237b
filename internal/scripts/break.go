package scripts

import "time"

// This file has the calls with which a lock is broken, and with which its holder learns of that.

// Tombstone is the value of a key while its lock is being broken. It has the form of a token without a
// mark, so that waiters expect a wake-up, and show [Breaker] as the owner.
const Tombstone = "redlock-break-is-going." + Breaker

// Breaker is the label of the [Tombstone].
const Breaker = "redlock break"

// Bury replaces the tokens of a key by the [Tombstone]. With readers, it also looks for them in the key's list.
func Bury(key string, readers bool, tokens []string, ttl time.Duration) *Call {
	keys := []string{key}
	if readers {
		keys = readerKeys(key)
	}

	args := []any{Tombstone, milliseconds(ttl)}
	for _, token := range tokens {
		args = append(args, token)
	}
	return newCall(bury, keys, args...)
}

// Grave says what [Bury] has found.
type Grave int64

// The findings, with their values in the Lua.
const (
	Buried      Grave = -iota // One of the tokens was there.
	Undisturbed               // The tombstone was.
	Vacant                    // Neither was, and no other writer is.
	Succeeded                 // A rival holds the key.
	NoTTL                     // The key has no TTL, and was left alone.
)

// ParseBury reads the reply to [Bury]. left is the TTL of the tokens that were [Buried].
func ParseBury(reply any) (found Grave, left time.Duration, err error) {
	number, ok := reply.(int64)
	if !ok || number < int64(NoTTL) {
		return 0, 0, unexpected(bury, reply)
	}
	if number < 0 {
		return Grave(number), 0, nil
	}
	left, _ = parseTTL(number)
	return Buried, left, nil
}

// PostNotice tells the holders of all locks with a key prefix, for some time, that one is being broken.
func PostNotice(keyPrefix string, ttl time.Duration) *Call {
	return newCall(notice, []string{noticeKey(keyPrefix)}, milliseconds(ttl))
}

// ReadNotice asks for what [PostNotice] leaves. Its reply is that of [Inspect].
func ReadNotice(keyPrefix string) *Call { return newCall(inspect, []string{noticeKey(keyPrefix)}) }
