package scripts

import (
	"fmt"
	"math"
	"time"
)

// Survey reads which of the locks are free.
func Survey(keys []string) *Call { return newCall(survey, keys) }

// ParseSurvey returns for how long each of so many keys is held: 0 if it is free, or up to [Forever].
func ParseSurvey(reply any, keys int) ([]time.Duration, error) {
	elements, ok := reply.([]any)
	if !ok || len(elements) != keys {
		return nil, unexpected(survey, reply)
	}
	all := make([]time.Duration, keys)
	for i, element := range elements {
		if left, held := parseTTL(element); held {
			all[i] = max(left, time.Millisecond)
		} else if element != int64(-2) {
			return nil, unexpected(survey, reply)
		}
	}
	return all, nil
}

// PermitWaiter returns the name under which a listener of a process queues for a permit. A permit
// that it is woken for is offered to nobody else for the time that it needs.
func PermitWaiter(process, number string, needs time.Duration) string {
	return fmt.Sprintf("%s %s %d", process, number, milliseconds(needs))
}

// JoinSemaphore puts a waiter into the queue, behind those that have waited longer.
func JoinSemaphore(key, waiter string, waited time.Duration) *Call {
	return semaphoreCall(key, "join", waiter, max(waited, 0).Microseconds())
}

// LeaveSemaphore takes a waiter out of the queue.
func LeaveSemaphore(key, waiter string) *Call { return semaphoreCall(key, "leave", waiter) }

// OfferPermits wakes one waiter for each of the free permits for which none was just woken. The
// waiter that offers them gets its own in the reply.
func OfferPermits(key, waiter string, free []int) *Call {
	args := []any{"offer", waiter}
	for _, permit := range free {
		args = append(args, permit)
	}
	return semaphoreCall(key, args...)
}

// ReturnPermit wakes the first waiter for a permit that the caller has released or does not need.
func ReturnPermit(key string, permit int) *Call { return semaphoreCall(key, "return", "", permit) }

func semaphoreCall(key string, args ...any) *Call {
	return newCall(permits, semaphoreKeys(key), args...)
}

// Dispatched is the reply of a semaphore's queue.
type Dispatched struct {
	Before int // how many wait before the waiter that joined
	Woken  int // how many other waiters were woken
	Permit int // what the waiter that made an offer shall try, or 0
}

// ParseDispatch reads a [Dispatched].
func ParseDispatch(reply any) (Dispatched, error) {
	var d Dispatched
	fields := []*int{&d.Before, &d.Woken, &d.Permit}
	elements, _ := reply.([]any)
	if len(elements) != len(fields) {
		return Dispatched{}, unexpected(permits, reply)
	}
	for i, field := range fields {
		n, ok := elements[i].(int64)
		if !ok || n < 0 || n >= math.MaxInt32 {
			return Dispatched{}, unexpected(permits, reply)
		}
		*field = int(n)
	}
	return d, nil
}
