package pool

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/internal/hedge"
	"github.com/redquorum/go-redlock/internal/refusal"
)

// A foreign function is one that the program supplies, such as a dialer. It may ignore its context,
// hang or panic, so the pool calls it only through callForeign.
const (
	// foreignGrace is how long a foreign function is waited for after its context has ended. One
	// that watches its context returns within this time, and so does not outlive Close.
	foreignGrace = 100 * time.Millisecond
	// maxAbandoned is the number of abandoned calls at which a function is not called again until
	// one of them returns. It allows for a TCP connect without a timeout, which Linux gives up
	// after 127 seconds, while a new attempt begins every two seconds.
	maxAbandoned = 100
)

// foreignKind says what a foreign function is for. Each kind has its own limit of abandoned calls,
// so that a Moved that hangs cannot keep the pool from connecting.
type foreignKind uint8

const (
	foreignAccess foreignKind = iota
	foreignDial
	foreignTLS
	foreignCredentials
	foreignNextCredentials
	foreignMoved
	foreignKinds
)

func (k foreignKind) String() string {
	return [foreignKinds]string{
		foreignAccess:          "configuring the connection",
		foreignDial:            "dialling",
		foreignTLS:             "a callback of the TLS configuration",
		foreignCredentials:     "asking for credentials",
		foreignNextCredentials: "waiting for new credentials",
		foreignMoved:           "asking whether the server has moved",
	}[k]
}

// abandonedCalls counts the calls of each kind that still run although nobody waits for them.
type abandonedCalls [foreignKinds]atomic.Int32

// callForeign calls f on a goroutine of its own, and returns its result, or its panic as an error.
// If f has not returned foreignGrace after the end of ctx, the call is abandoned. Should it then
// succeed, discard gets the value, unless discard is nil.
func callForeign[T any](ctx context.Context, calls *abandonedCalls, kind foreignKind, f func() (T, error), discard func(T)) (T, error) {
	var none T
	abandoned := &calls[kind]
	if abandoned.Load() >= maxAbandoned {
		return none, refusal.Transient(fmt.Errorf("%v hangs: %d earlier calls have not returned", kind, maxAbandoned))
	}
	type result struct {
		value T
		err   error
	}
	// The channel has no buffer, so either the caller takes the result or the goroutine discards it.
	results, gaveUp := make(chan result), make(chan struct{})
	go func() {
		r := result{err: errors.New(kind.String() + " ended its goroutine")}
		defer func() {
			if cause := recover(); cause != nil {
				r.err = fmt.Errorf("%v panicked: %v", kind, cause)
			}
			select {
			case results <- r:
			case <-gaveUp:
				defer abandoned.Add(-1)
				defer func() { _ = recover() }() // A connection's Close is foreign, too.
				if r.err == nil && discard != nil {
					discard(r.value)
				}
			}
		}()
		r.value, r.err = f()
	}()
	select {
	case r := <-results:
		return r.value, r.err
	case <-ctx.Done():
	}
	select {
	case r := <-results:
		return r.value, r.err
	case <-time.After(foreignGrace):
	}
	abandoned.Add(1)
	close(gaveUp)
	return none, refusal.Transient(fmt.Errorf("%w (%v did not end with its context)", errConnectTimeout, kind))
}
