package scripts

import (
	"strconv"
	"time"
)

// CallPrefix is put before the name of a process to make the channel on which it is called.
const CallPrefix = Reserved + "call:"

// Mute is the beginning of the name of a process that cannot be called.
const Mute = "-"

// Waiter returns the name under which a process queues. It is called by the number, and needs so long to come.
func Waiter(process, number string, needs time.Duration) string {
	return process + " " + number + " " + strconv.FormatInt(milliseconds(needs), 10)
}

// Join puts a waiter into the queue of a key. Those who have waited for longer are before it. If the key is free and
// nobody is on the way to it, the first is called, and has to come within timeout. With elsewhere, others hold the
// lock on other nodes, and nobody is called for as long.
func Join(key, waiter string, waited, timeout time.Duration, elsewhere bool) *Call {
	flag := 0
	if elsewhere {
		flag = 1
	}
	return newCall(queue, withSideKeys([]string{key}, queuePrefix, calledPrefix), waiter, max(waited, 0).Microseconds(), milliseconds(timeout), flag)
}

// Look is [Join] for somebody who does not wait.
func Look(key string, timeout time.Duration) *Call { return Join(key, "", 0, timeout, false) }

// Leave takes a waiter out of the queue of a key. It may have been called, so Leave also does what [Look] does.
func Leave(key, waiter string, timeout time.Duration) *Call {
	return newCall(queue, withSideKeys([]string{key}, queuePrefix, calledPrefix), waiter, -1, milliseconds(timeout), 0)
}

// Joined is the reply to [Join], [Look] and [Leave].
type Joined struct {
	Before int           // how many wait before the one who joined
	Left   time.Duration // the TTL of the holder; [Forever] if it has none; 0 if the key is free
	Called bool          // the first waiter was called
	Coming time.Duration // by then it has come, or one that was called before; 0: nobody is known to be on the way
	Shared bool          // readers hold the key
	Look   bool          // the waiter for a semaphore shall look for free permits
}

// maxWaiters is more than any queue has, and maxComing, in milliseconds, longer than anybody has to come.
const maxWaiters, maxComing = 1 << 31, 1 << 31

// ParseJoin reads a [Joined].
func ParseJoin(reply any) (Joined, error) {
	r, _ := reply.([]any)
	shared, look := len(r) == 4 && r[3] == int64(1), len(r) == 4 && r[3] == int64(2)
	if len(r) == 3 || shared || look {
		before, isCount := r[0].(int64)
		left, isTTL := parseTTL(r[1])
		free := r[1] == int64(-2)
		coming, isTime := r[2].(int64)
		if isCount && before >= 0 && before < maxWaiters && (isTTL || free) && isTime && (free || coming == 0) && max(coming, -coming) < maxComing {
			return Joined{int(before), left, coming > 0, time.Duration(max(coming, -coming)) * time.Millisecond, shared, look}, nil
		}
	}
	return Joined{}, unexpected(queue, reply)
}
