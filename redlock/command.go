package redlock

import (
	"errors"
	"time"

	"github.com/redquorum/go-redlock/internal/lease"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

// answer is a reply as the lease needs it, and what else it says.
type answer struct {
	lease.Reply
	refusal scripts.Acquired // of an acquisition: who holds the keys, and for how long
	called  []int            // of a release: positions of the keys for which a waiter was called
	coming  time.Duration    // by then it has come
	stale   bool             // see [pool.Result]
	err     error            // why the node did not do what it was asked to
}

func (a answer) vote() Vote {
	switch a.Result {
	case lease.Done:
		return VoteGranted
	case lease.Missing, lease.Taken:
		return VoteRefused
	case lease.Unknown:
		return VoteUnknown
	default: // Failed and Unsent
		return VoteFailed
	}
}

// requestLocked returns the request that a command of the lease belongs to, with the script that does what it says.
func (k *Lock) requestLocked(now time.Duration, c lease.Command) *request {
	r := k.attempt
	switch c.Op {
	case lease.Acquire:
		acquire := scripts.Acquire
		if k.config.Compat.DrawToken != nil { // somebody else may have the same token, and must not be granted what they hold
			acquire = scripts.AcquireNew
		}
		r.script, r.read = acquire(k.keys, k.Token(), c.TTL, k.counters(0)), readAcquired
	case lease.Resume:
		r.script, r.read = scripts.Renew(k.keys, k.Token(), c.TTL, scripts.Fencing{}), readRenewed
		if k.config.Fencing {
			r.script, r.read = scripts.AcquireAgain(k.keys, k.Token(), c.TTL, k.counters(0)), readResumed
		}
	case lease.Renew:
		r = k.renewal
		r.script, r.read = scripts.Renew(k.keys, k.Token(), c.TTL, k.counters(0)), readRenewed
	case lease.Confirm:
		r = k.newRequest("confirm", now)
		r.presume(c.To, ballot{vote: VoteGranted}) // by returning the number
		r.script, r.read = scripts.Confirm(k.keys, k.Token(), k.counters(c.Number)), readConfirmed
		k.confirm = r
	case lease.Refill:
		r = k.newRequest("refill", now)
		r.script, r.read = scripts.Refill(k.keys, k.Token(), c.TTL, k.counters(c.Number)), readAcquired
	case lease.Release:
		r = k.releaseRequestLocked(now, c)
	}
	r.command = c
	return r
}

// translate returns what the lease, and people, need to know of a result.
func (r *request) translate(result pool.Result) answer {
	a := answer{err: result.Err}
	switch {
	case result.Sent == pool.Never, errors.Is(result.Err, pool.ErrRestarted): // a guard refuses before any write
		a.Result = lease.Unsent
	case result.Err != nil && r.lock.spansSlots(result.Err):
		a.Result, a.err = lease.Unsent, r.lock.adviseHashTag(result.Err)
	case result.Sent == pool.Maybe:
		a.Result = lease.Unknown
	case result.Err != nil:
		a.Result = lease.Failed // and yet it may have done it
	default:
		a = r.read(result.Reply, len(r.lock.keys))
	}
	a.stale = result.Stale
	return a
}

func failed(err error) answer { return answer{Reply: lease.Reply{Result: lease.Failed}, err: err} }

func readAcquired(reply any, keys int) answer {
	acquired, err := scripts.ParseAcquire(reply, keys)
	switch {
	case err != nil:
		return failed(err)
	case acquired.Granted:
		return answer{Reply: lease.Reply{Result: lease.Done, Number: uint64(acquired.Fence)}}
	}
	return answer{Reply: lease.Reply{Result: lease.Taken}, refusal: acquired, err: errHeld}
}

// readResumed is readAcquired for keys that should be ours.
func readResumed(reply any, keys int) answer {
	a := readAcquired(reply, keys)
	if a.Result == lease.Taken {
		a.err = errOther
		if a.refusal.Wait == 0 {
			a.Result, a.err = lease.Missing, errMissing
		}
		a.refusal.Held = nil // it has the keys that are gone, too
	}
	return a
}

func readRenewed(reply any, _ int) answer {
	hold, err := scripts.ParseRenew(reply)
	switch {
	case err != nil:
		return failed(err)
	case hold == scripts.Ours:
		return answer{Reply: lease.Reply{Result: lease.Done}}
	case hold == scripts.Others:
		return answer{Reply: lease.Reply{Result: lease.Taken}, err: errOther}
	}
	return answer{Reply: lease.Reply{Result: lease.Missing}, err: errMissing}
}

func readConfirmed(reply any, keys int) answer {
	a := readRenewed(reply, keys)
	if a.Result == lease.Missing {
		a.err = errPassed
	}
	return a
}

func readReleased(reply any, keys int) answer {
	released, err := scripts.ParseRelease(reply, keys)
	if err != nil {
		return failed(err)
	}
	a := answer{Reply: lease.Reply{Result: lease.Done}, called: released.Called, coming: released.Coming}
	if released.Deleted < keys {
		a.Result, a.err = lease.Missing, errMissing
	}
	return a
}

// counterTTL is how long a counter lasts after its last change or renewal, at the least. When it has ended, numbers go on
// from the nodes' clocks; it must exceed what those may be apart.
const counterTTL = 24 * time.Hour

// counters returns what a node is asked to do about the fencing counters: they become no less than least.
func (k *Lock) counters(least uint64) scripts.Fencing {
	if !k.config.Fencing {
		return scripts.Fencing{}
	}
	return scripts.Fencing{Least: int64(max(least, 1)), TTL: max(counterTTL, 2*k.lease.TTL)}
}
