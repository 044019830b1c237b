package scripts

import (
	"strconv"
	"strings"

	"github.com/redquorum/go-redlock/internal/slots"
)

// This file is the only place that derives key names. A lock's key is its prefix and name. Its side
// keys are a prefix of their own and the lock's key, and a script declares them behind the lock keys.

// Reserved is the prefix of the library's own keys and channels. No lock has it.
const Reserved = "redlock:"

// MaxKey is how long a lock's key may be, in bytes, key prefix included.
const MaxKey = 1024

const (
	counterPrefix = Reserved + "fence:"
	queuePrefix   = Reserved + "queue:"
	calledPrefix  = Reserved + "called:"
	readersPrefix = Reserved + "readers:"
	writersPrefix = Reserved + "writers:"
	guardPrefix   = Reserved + "guard:" // followed by the key prefix, since it serves all locks
)

// Permit returns the name or key of a permit, given that of its semaphore. Numbers begin with 1.
func Permit(semaphore string, number int) string { return semaphore + "/" + strconv.Itoa(number) }

// SemaphoreKey returns the key whose side keys are a semaphore's queue and claims. It is never set.
// Each size has its own, so that every waiter in a queue can use every permit that is offered.
func SemaphoreKey(semaphore string, size int) string { return semaphore + "/1.." + strconv.Itoa(size) }

// withSideKeys returns the lock keys, and then their side keys for one prefix after the other.
func withSideKeys(keys []string, prefixes ...string) []string {
	all := append(make([]string, 0, len(keys)*(1+len(prefixes))), keys...)
	for _, prefix := range prefixes {
		for _, key := range keys {
			all = append(all, prefix+key)
		}
	}
	return all
}

// appendQueueKeys appends to the arguments of a script the queues of the keys, and then their claims.
func appendQueueKeys(args, keys []any) []any {
	for _, prefix := range [...]string{queuePrefix, calledPrefix} {
		for _, key := range keys {
			args = append(args, prefix+key.(string))
		}
	}
	return args
}

// inSlot returns the name that a side key has on a server that keeps a script within one slot. The
// tag goes to the end if it can, so that the same ACL patterns match. Other keys keep their names.
func inSlot(key string) string {
	kind, lock, found := strings.Cut(strings.TrimPrefix(key, Reserved), ":")
	if !found || !strings.HasPrefix(key, Reserved) || strings.HasPrefix(key, guardPrefix) {
		return key
	}
	switch slot := slots.Of(lock); {
	case slots.Of(key) == slot:
		return key
	case strings.Contains(lock, "{"): // this brace would hide a tag behind it
		return Reserved + kind + ":" + slots.Tag(slot) + lock
	default:
		return key + slots.Tag(slot)
	}
}

// AppendArgs appends c.Args to args. With slotted, each side key is renamed into the slot of its lock.
func (c *Call) AppendArgs(args []any, slotted bool) []any {
	keys := len(args) + 1
	args = append(args, c.Args...)
	for i := 1; slotted && i < c.keys; i++ {
		args[keys+i] = inSlot(args[keys+i].(string))
	}
	return args
}
