package goredis

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/pool"
)

// patientDialTimeout allows go-redis to ask a hung Sentinel twice, each time with its default
// timeouts and retries, and then to ask the others.
const patientDialTimeout = 2 * time.Minute

// patient lets one dial of a failover client at a time outlast the deadline of its context.
//
// go-redis keeps asking one Sentinel, and turns to the others only if the question fails while the
// context is alive. The Locker's deadline comes before go-redis's read timeout, so the client would
// never leave a hung Sentinel. The pool abandons the patient dial, and later dials profit from it.
// More than one would queue at a mutex of the client, ahead of the program's own dials.
func patient(dial pool.DialFunc) pool.DialFunc {
	var running atomic.Bool
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !running.CompareAndSwap(false, true) {
			return dial(ctx, network, addr)
		}
		defer running.Store(false)

		longer, cancel := context.WithTimeout(context.WithoutCancel(ctx), patientDialTimeout)
		defer cancel()
		defer context.AfterFunc(ctx, func() {
			if errors.Is(ctx.Err(), context.Canceled) { // Close still ends the dial.
				cancel()
			}
		})()
		return dial(longer, network, addr)
	}
}
