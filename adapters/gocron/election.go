package redlockgocron

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

// This file is what an Elector does while it does not lead. A refused attempt does not prove that
// there is a leader, because the replicas may have split the votes. So a replica counts as a
// follower only while an inspection shows one token on a quorum of nodes.

// elect returns when this replica has won the lock, or when the Elector or the redlock.Locker is
// shutting down. Meanwhile it keeps the answer of IsLeader up to date.
func (e *Elector) elect(ctx context.Context, opts ...redlock.LockOption) (*redlock.Lock, error) {
	wait := e.settings.wait()
	shortestBackoff, longestBackoff := wait/20, wait/2
	var reason error // It says why the latest attempt has failed.
	for backoff := shortestBackoff; ; backoff = min(2*backoff, longestBackoff) {
		began := time.Now()
		term, err := e.attempt(ctx, opts)
		if err == nil || isShutdown(ctx, err) {
			return term, err
		}
		// An attempt that the deadline has cut short says less than the one before it.
		if reason == nil || e.isDecided() || time.Now().Before(e.firstEnds) {
			reason = err
		}
		// Rivals that split the votes collide again unless the jitter exceeds a round trip.
		roundTrip := min(time.Since(began), wait)

		switch {
		case isPermanent(err):
			// No retry will succeed soon, so the first election does not wait for one.
			e.set(nil, withoutLeader(err))
			backoff = wait
		case e.seesLeader(ctx) && !e.mayHaveLeftKeys():
			if term, err = e.follow(ctx, opts); err == nil || isShutdown(ctx, err) {
				return term, err
			}
			// A replica whose attempts fail for another reason must keep backing off.
			if errors.Is(err, redlock.ErrTaken) {
				backoff = shortestBackoff
			}
		default:
			e.reportFailure(reason)
		}

		pause := backoff/2 + rand.N(backoff/2+2*roundTrip)
		if left := time.Until(e.firstEnds); left > 0 && !e.isDecided() {
			pause = min(pause, left)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		e.endFirstElection(reason)
	}
}

// attempt tries once to get the lock. Jobs wait for the first election, so that election must not
// be won after its deadline: a rival may have run the same jobs and stepped down by then.
func (e *Elector) attempt(ctx context.Context, opts []redlock.LockOption) (*redlock.Lock, error) {
	if !e.isDecided() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, e.firstEnds)
		defer cancel()
	}
	term, err := e.settings.locker.TryAcquire(ctx, e.name, opts...)
	if failed := (*redlock.QuorumError)(nil); errors.As(err, &failed) && mayReachQuorum(failed) {
		e.doubtEnds = time.Now().Add(e.settings.wait())
	}
	return term, err
}

// follow waits in the lock's queue, where the leader's release wakes it, for as long as there is a
// leader.
func (e *Elector) follow(ctx context.Context, opts []redlock.LockOption) (*redlock.Lock, error) {
	e.setFollower(time.Now())
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait() // The watcher must not change the answer after this replica has won.
	defer cancel()
	watcher.Go(func() {
		defer cancel()
		e.watch(ctx)
	})
	return e.settings.locker.Acquire(ctx, e.name, opts...)
}

// watch inspects the lock periodically, because a waiter in the queue reports nothing. It returns
// when two inspections in a row have found no leader. One alone may have met a handover, which
// leaving the queue would delay.
func (e *Elector) watch(ctx context.Context) {
	for misses := 0; misses < 2; {
		select {
		case <-time.After(e.settings.wait() / 2):
		case <-ctx.Done():
			return
		}
		asked := time.Now()
		switch found := e.seesLeader(ctx); {
		case ctx.Err() != nil:
			return
		case found:
			misses = 0
			e.setFollower(asked)
		default:
			misses++
			e.set(nil, errLeaderGone)
		}
	}
}

// seesLeader reports whether a quorum of nodes has the same token. Readers and keys that never
// expire keep all replicas out, but they run no jobs.
func (e *Elector) seesLeader(ctx context.Context) bool {
	status, err := admin.Of(e.settings.locker).Inspect(ctx, e.name)
	return err == nil && status.State == admin.StateHeld && !status.Shared && status.TTL != admin.Forever
}

// mayHaveLeftKeys reports whether a token on the nodes may be from an attempt of this replica that
// got no reply. The redlock.Locker deletes such keys soon after the nodes are back.
func (e *Elector) mayHaveLeftKeys() bool { return time.Now().Before(e.doubtEnds) }

// reportFailure makes IsLeader return why an attempt has failed while no leader is known. During
// the first election IsLeader keeps waiting instead, since a retry may succeed.
func (e *Elector) reportFailure(err error) {
	if e.isDecided() {
		e.set(nil, withoutLeader(err))
	}
}

// endFirstElection lets IsLeader return err if the time for the first election is over.
func (e *Elector) endFirstElection(err error) {
	if !e.isDecided() && !time.Now().Before(e.firstEnds) {
		e.set(nil, withoutLeader(err))
	}
}

// errLeaderGone is the answer of a follower until an attempt has found a more precise reason.
var errLeaderGone = fmt.Errorf("redlockgocron: the leader's lock is no longer seen on a quorum of nodes: %w", redlock.ErrNoQuorum)

// withoutLeader turns the error of an attempt into ErrNoQuorum, and keeps the errors of the nodes.
// ErrTaken would tell the caller of IsLeader that another replica runs the job.
func withoutLeader(err error) error {
	var failed *redlock.QuorumError
	if !errors.As(err, &failed) {
		return err
	}
	reason := *failed
	if errors.Is(failed.Outcome, redlock.ErrTaken) {
		reason.Detail = "some nodes have the key, but no replica is known to lead"
	}
	reason.Outcome, reason.Ended = redlock.ErrNoQuorum, nil
	return &reason
}

// mayReachQuorum reports whether a quorum of nodes may have the keys of a failed attempt.
func mayReachQuorum(failed *redlock.QuorumError) bool {
	possible := 0
	for _, n := range failed.Nodes {
		if n.Vote != redlock.VoteRefused && n.Vote != redlock.VoteFailed {
			possible++
		}
	}
	return possible >= failed.Quorum
}

// isPermanent reports whether there can be no quorum until some configuration is changed.
func isPermanent(err error) bool {
	var failed *redlock.QuorumError
	if !errors.As(err, &failed) || len(failed.Nodes) == 0 {
		return false
	}
	usable := 0
	for _, n := range failed.Nodes {
		if !pool.Permanent(n.Err) {
			usable++
		}
	}
	return usable < failed.Quorum
}

func isShutdown(ctx context.Context, err error) bool {
	return ctx.Err() != nil || errors.Is(err, redlock.ErrClosed)
}
