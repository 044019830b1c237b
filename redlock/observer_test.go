package redlock_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// A recorder is an observer that keeps what it is told.
type recorder struct {
	before func(redlock.Event) // called first, if set

	mu     sync.Mutex
	events []redlock.Event
}

func (r *recorder) Observe(_ context.Context, e redlock.Event) {
	if r.before != nil {
		r.before(e)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, e)
}

// take returns the events since the last time.
func (r *recorder) take() []redlock.Event {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	events := r.events
	r.events = nil
	return events
}

// kinds returns them by type.
func kinds(events []redlock.Event) []string {
	var names []string
	for _, e := range events {
		names = append(names, strings.TrimPrefix(fmt.Sprintf("%T", e), "redlock."))
	}
	return names
}

// event returns the first event of a type.
func event[E redlock.Event](t *testing.T, events []redlock.Event) E {
	t.Helper()
	for _, e := range events {
		if e, ok := e.(E); ok {
			return e
		}
	}
	require.Fail(t, "no such event", "%T among %v", *new(E), kinds(events))
	panic("unreachable")
}

// observed makes a Locker with a recorder that has forgotten the beginning.
func observed(t *testing.T, c *redlocktest.Cluster, opts ...redlock.Option) (*redlock.Locker, *recorder) {
	t.Helper()
	r := &recorder{}
	l := newLocker(t, c, append([]redlock.Option{redlock.WithObserver(r)}, opts...)...)
	_ = r.take()
	return l, r
}

func TestTheObserverIsToldTheLifeOfALock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l, r := observed(t, c)
		c.Node(0).SetDelay(2 * time.Millisecond)
		c.Node(1).SetDelay(5 * time.Millisecond)
		c.Node(2).SetDelay(time.Second)
		k := acquired(t, l, job, redlock.WithTTL(time.Minute), redlock.WithFencing(true), redlock.WithDriftFactor(0))
		events := r.take()
		require.Equal(t, []string{"Attempted", "AcquireDone"}, kinds(events)[:2])
		attempt := event[redlock.Attempted](t, events)
		require.NoError(t, attempt.Err)
		assert.Equal(t, []string{job}, attempt.Names)
		assert.GreaterOrEqual(t, attempt.Took, 5*time.Millisecond)
		assert.Equal(t, []redlock.NodeError{
			{Op: "acquire", Addr: c.Addrs()[0], Vote: redlock.VoteGranted, Took: 2 * time.Millisecond},
			{Op: "acquire", Addr: c.Addrs()[1], Vote: redlock.VoteGranted, Took: 5 * time.Millisecond},
		}, attempt.Votes[:2])
		assert.Equal(t, redlock.VotePending, attempt.Votes[2].Vote)
		acquired := event[redlock.AcquireDone](t, events)
		assert.Equal(t, attempt.Took, acquired.Waited)
		assert.Equal(t, k.Validity(), acquired.Validity)
		assert.Equal(t, k.FencingToken(), acquired.FencingToken)

		time.Sleep(10 * time.Second)
		c.Node(2).SetDelay(0)
		time.Sleep(time.Second)
		_ = r.take()
		require.NoError(t, k.Renew(t.Context()))
		events = r.take()
		require.Equal(t, []string{"RenewDone"}, kinds(events))
		renewed := event[redlock.RenewDone](t, events)
		require.NoError(t, renewed.Err)
		assert.Equal(t, k.Validity(), renewed.Validity)

		time.Sleep(10 * time.Second)
		left := k.Validity()
		require.NoError(t, k.Release(t.Context()))
		events = r.take()
		require.Equal(t, []string{"ReleaseDone"}, kinds(events))
		released := event[redlock.ReleaseDone](t, events)
		require.NoError(t, released.Err)
		assert.Equal(t, left, released.Validity)
		assert.InDelta(t, 21*time.Second, released.Held, float64(time.Second))
		require.NoError(t, k.Release(t.Context()))
		assert.Empty(t, r.take(), "once")
	})
}

func TestTheObserverIsToldWhyALockWasNotAcquired(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l, r := observed(t, c)
		other := acquired(t, newLocker(t, c), job)
		c.Node(1).SetError("BUSY Redis is busy")
		_, err := l.TryAcquire(t.Context(), job)
		events := r.take()
		require.Equal(t, []string{"Attempted", "AcquireDone"}, kinds(events)[:2])
		assert.Equal(t, err, event[redlock.AcquireDone](t, events).Err)
		attempt := event[redlock.Attempted](t, events)
		require.ErrorIs(t, attempt.Err, redlock.ErrTaken)
		votes := make(map[redlock.Vote]int)
		for _, v := range attempt.Votes {
			votes[v.Vote]++
			require.Error(t, v.Err)
		}
		assert.GreaterOrEqual(t, votes[redlock.VoteRefused], 2, "or a failure decided")
		_, err = l.Resume(t.Context(), []string{job}, "not its token")
		require.ErrorIs(t, err, redlock.ErrLost)
		assert.Equal(t, []string{"AcquireDone"}, kinds(r.take()), "it was never ours to be lost")
		for _, e := range events {
			assert.NotContains(t, fmt.Sprintf("%+v", e), other.Token())
		}
	})
}

func TestTheObserverIsToldHowALockWasLost(t *testing.T) {
	for reason, lose := range map[redlock.LossReason]func(*testing.T, *redlocktest.Cluster, *redlock.Lock){
		redlock.LossExpired: func(*testing.T, *redlocktest.Cluster, *redlock.Lock) { time.Sleep(time.Hour) },
		redlock.LossMaxHold: func(t *testing.T, _ *redlocktest.Cluster, k *redlock.Lock) {
			for range 4 {
				time.Sleep(10 * time.Second)
				_ = k.Renew(t.Context())
			}
		},
		redlock.LossDeleted: func(t *testing.T, c *redlocktest.Cluster, k *redlock.Lock) {
			each(c, upTo(2), func(n *redlocktest.Node) { n.Delete(job) })
			require.Error(t, k.Renew(t.Context()))
		},
		redlock.LossStolen: func(t *testing.T, c *redlocktest.Cluster, k *redlock.Lock) {
			each(c, upTo(2), func(n *redlocktest.Node) { n.Set(job, "other", time.Minute) })
			require.Error(t, k.Renew(t.Context()))
		},
	} {
		t.Run(string(reason), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l, r := observed(t, c)
				k := acquired(t, l, job, redlock.WithTTL(20*time.Second), redlock.WithMaxHold(30*time.Second))
				_ = k.Done() // somebody watches
				synctest.Wait()
				lose(t, c, k)
				lost := event[redlock.Lost](t, r.take())
				assert.Equal(t, reason, lost.Reason)
				assert.Equal(t, k.Err(), lost.Err)
				require.ErrorIs(t, k.Release(t.Context()), redlock.ErrLost)
				events := r.take()
				require.Equal(t, []string{"ReleaseDone"}, kinds(events))
				require.ErrorIs(t, event[redlock.ReleaseDone](t, events).Err, redlock.ErrLost)
				assert.Zero(t, event[redlock.ReleaseDone](t, events).Validity)
			})
		})
	}
}

type spanKey struct{}

// spans is an observer that counts events by the span in their contexts.
type spans struct {
	mu   sync.Mutex
	seen map[string]int
}

func (s *spans) Observe(ctx context.Context, e redlock.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen[fmt.Sprintf("%v %v", ctx.Value(spanKey{}), kinds([]redlock.Event{e}))]++
}

func TestAllEventsOfALockHaveTheContextThatItWasAcquiredWith(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		s := spans{seen: make(map[string]int)}
		l := newLocker(t, c, redlock.WithObserver(&s), redlock.WithMaxWait(time.Minute))
		clear(s.seen)
		ctx, cancel := context.WithCancel(context.WithValue(t.Context(), spanKey{}, "first"))
		k, err := l.Acquire(ctx, job, redlock.WithAutoRenew(true))
		require.NoError(t, err)
		cancel() // the request is over, and the lock is not
		time.Sleep(4 * time.Second)
		_, err = l.TryAcquire(context.WithValue(t.Context(), spanKey{}, "second"), job)
		requireOutcome(t, err, redlock.ErrTaken)
		synctest.Wait()
		c.Node(0).Stop()
		require.NoError(t, k.Release(t.Context()))
		synctest.Wait() // until it was noticed
		require.NoError(t, c.Node(0).Restart())
		time.Sleep(5 * time.Second)
		s.mu.Lock()
		defer s.mu.Unlock()
		require.Equal(t, map[string]int{
			"first [Attempted]": 1, "first [AcquireDone]": 1, "first [RenewDone]": 1, "first [ReleaseDone]": 1, "first [CleanedUp]": 1,
			"second [Attempted]": 1, "second [AcquireDone]": 1, "<nil> [NodeChanged]": 2,
		}, s.seen)
	})
}

// A renewal has come to its end, and the observer is being told, when the lock
// is released.
func TestReleaseWaitsForWhatTheObserverIsBeingTold(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l, r := observed(t, c)
		k := acquired(t, l, job)
		telling := make(chan struct{})
		r.before = func(e redlock.Event) {
			if _, ok := e.(redlock.RenewDone); ok {
				close(telling)
				time.Sleep(time.Second)
			}
		}
		go func() { _ = k.Renew(t.Context()) }()
		<-telling
		require.NoError(t, k.Release(t.Context()))
		r.mu.Lock()
		assert.Contains(t, kinds(r.events), "RenewDone")
		r.mu.Unlock()
		_ = r.take()
		time.Sleep(time.Minute)
		for _, e := range r.take() { // the observer was so slow that a node is taken for sick
			assert.NotContains(t, []string{"RenewDone", "Lost", "ReleaseDone"}, kinds([]redlock.Event{e})[0])
		}
	})
}

func TestCloseWaitsForWhatTheObserverIsBeingTold(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l, r := observed(t, c)
		r.before = func(e redlock.Event) {
			if _, ok := e.(redlock.Lost); ok {
				time.Sleep(5 * time.Second)
			}
		}
		<-acquired(t, l, job).Done() // nobody renews it
		synctest.Wait()
		require.NoError(t, l.Close())
		r.mu.Lock()
		told := len(r.events)
		assert.Contains(t, kinds(r.events), "Lost")
		r.mu.Unlock()
		time.Sleep(time.Minute)
		assert.Len(t, r.take(), told, "nothing after that")
	})
}

func TestTheObserverIsToldOfNodesInOrder(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		r := &recorder{}
		l := newLocker(t, c, redlock.WithObserver(r))
		for range 3 {
			require.Equal(t, pool.Connected, lastOf(r.take(), c.Addrs()[0]).Kind)
			c.Node(0).Stop()
			time.Sleep(100 * time.Millisecond)
			warm(t, l)
			failed := lastOf(r.take(), c.Addrs()[0])
			require.Equal(t, pool.Failed, failed.Kind)
			require.Error(t, failed.Err)
			require.NoError(t, c.Node(0).Restart())
			time.Sleep(2 * time.Second)
		}
	})
}

// lastOf returns the last event about a node being connected or not.
func lastOf(events []redlock.Event, node string) (found redlock.NodeChanged) {
	for _, e := range events {
		if e, ok := e.(redlock.NodeChanged); ok && e.Node == node && e.Kind != pool.Quarantined {
			found = e
		}
	}
	return found
}

func TestTheObserverIsToldOfQuarantineAndOfWhatWasCleanedUp(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l, r := observed(t, c, redlock.WithRestartGuard(time.Minute))
		require.NoError(t, c.Node(0).RestartEmpty())
		time.Sleep(time.Second)
		warm(t, l)
		changes := r.take()
		quarantine := changes[slices.IndexFunc(changes, func(e redlock.Event) bool {
			c, ok := e.(redlock.NodeChanged)
			return ok && c.Kind == pool.Quarantined
		})].(redlock.NodeChanged)
		assert.Equal(t, c.Addrs()[0], quarantine.Node)
		assert.InDelta(t, time.Minute+time.Minute/4, quarantine.For, float64(3*time.Second))

		time.Sleep(2 * time.Minute)
		k := acquired(t, l, job, redlock.WithTTL(time.Minute))
		c.Node(0).Stop()
		require.NoError(t, k.Release(t.Context()))
		synctest.Wait() // the release fails on a new connection, too
		require.NoError(t, c.Node(0).Restart())
		time.Sleep(5 * time.Second)
		cleaned := event[redlock.CleanedUp](t, r.take())
		assert.Equal(t, c.Addrs()[0], cleaned.Node)
		assert.True(t, cleaned.Deleted)
		assert.Positive(t, cleaned.Took)
	})
}

func TestALossIsToldWhenItHappensAndSaysForHowLongTheLockWasHeld(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l, seen := observed(t, newCluster(t, 3))
		acquired(t, l, job, redlock.WithTTL(time.Second))
		time.Sleep(time.Minute)
		lost := event[redlock.Lost](t, seen.take())
		require.LessOrEqual(t, lost.Held, validFor(time.Second))
		require.Greater(t, lost.Held, validFor(time.Second)-100*time.Millisecond)
	})
}

func TestALossBeforeAnybodyHasTheLockIsTold(t *testing.T) {
	for name, opts := range map[string][]redlock.LockOption{
		"seen by the caller":  {redlock.WithTTL(time.Second)},
		"seen by its renewal": {redlock.WithTTL(time.Second), redlock.WithAutoRenew(true), redlock.WithMaxHold(2 * time.Second)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				l, seen := observed(t, newCluster(t, 3))
				seen.before = func(e redlock.Event) {
					if _, attempted := e.(redlock.Attempted); attempted {
						time.Sleep(time.Minute) // as if the process were paused
					}
				}
				k := acquired(t, l, job, opts...)
				requireOutcome(t, k.Release(t.Context()), redlock.ErrLost)
				events := seen.take()
				require.Equal(t, []string{"Attempted", "AcquireDone", "Lost", "ReleaseDone"}, slices.DeleteFunc(kinds(events), func(kind string) bool {
					return kind == "RenewDone"
				}))
				require.Equal(t, k.Err(), event[redlock.Lost](t, events).Err)
			})
		})
	}
}

func TestEveryObserverGetsEveryEvent(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		one := &recorder{}
		another := &recorder{before: func(redlock.Event) { panic("it gets the event first, and harms nobody") }}
		l := newLocker(t, newCluster(t, 3), redlock.WithObserver(another), redlock.WithObserver(nil), redlock.WithObserver(one))
		require.NoError(t, acquired(t, l, job).Release(t.Context()))
		synctest.Wait()
		require.Contains(t, kinds(one.events), "AcquireDone")
		require.Contains(t, kinds(one.events), "ReleaseDone")
	})
}

// An observer may panic at any event, on whatever goroutine that is: the Locker
// works on, and says so once.
func TestAnObserverThatPanicsHarmsNothing(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		var log bytes.Buffer
		l, r := observed(t, c, redlock.WithRestartGuard(time.Minute), redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		seen := make(map[string]bool)
		r.before = func(e redlock.Event) {
			r.mu.Lock()
			defer r.mu.Unlock()
			seen[kinds([]redlock.Event{e})[0]] = true
			panic("observer")
		}

		lost := acquired(t, l, "lost", redlock.WithTTL(time.Second))
		k := acquired(t, l, job, redlock.WithTTL(time.Minute))
		_, err := l.TryAcquire(t.Context(), job)
		requireOutcome(t, err, redlock.ErrTaken)
		require.NoError(t, k.Renew(t.Context()))
		time.Sleep(time.Second)
		requireOutcome(t, lost.Err(), redlock.ErrLost)
		c.Node(0).Stop()
		require.NoError(t, k.Release(t.Context()))
		synctest.Wait() // Release has not waited for the stopped node, and must fail there before it is back
		require.NoError(t, c.Node(0).RestartEmpty())
		time.Sleep(2 * time.Minute)

		k = acquired(t, l, job)
		requireHolders(t, c, k, 3)
		require.NoError(t, k.Release(t.Context()))
		requireFree(t, c, job)
		require.Zero(t, l.CleanupsPending())
		require.Zero(t, took(func() { require.NoError(t, l.Close()) }), "nothing is waited for")
		require.Equal(t, map[string]bool{
			"Attempted": true, "AcquireDone": true, "RenewDone": true, "Lost": true, "ReleaseDone": true,
			"CleanedUp": true, "NodeChanged": true,
		}, seen, "every event there is")
		require.Equal(t, 1, strings.Count(log.String(), `level=ERROR msg="observer panicked" panic=observer`), log.String())
		require.Contains(t, log.String(), "observer_test.go", "the stack")
	})
}

func TestNamesAreEncodedAsText(t *testing.T) {
	t.Parallel()
	text, err := json.Marshal([]any{redlock.VoteGranted, admin.StateHeld, admin.LevelOK, admin.NoticeFound})
	require.NoError(t, err)
	require.Equal(t, `["granted","held","ok","found"]`, string(text))
}

func TestALossThatReleaseFindsIsObservedAndLoggedOnce(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		var log strings.Builder
		c := newCluster(t, 1)
		l, r := observed(t, c, redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		k := acquired(t, l, job)
		_ = r.take()
		time.Sleep(time.Second)
		c.Node(0).Delete(job)
		requireOutcome(t, k.Release(t.Context()), redlock.ErrLost)
		err := k.Release(t.Context())
		events := r.take()
		require.Equal(t, []string{"Lost", "ReleaseDone"}, kinds(events))
		assert.Equal(t, redlock.Lost{Names: []string{job}, Reason: redlock.LossFoundAtRelease, Held: time.Second, Err: err}, events[0])
		assert.Equal(t, 1, strings.Count(log.String(), `msg="lock lost"`))
	})
}

func TestAnObserverThatBlocksAtAnExpiryDelaysNoDeadlineAndNoRenewal(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		stuck := blockAtLoss(make(chan struct{}))
		l := newLocker(t, newCluster(t, 1), redlock.WithObserver(stuck))
		defer close(stuck)
		renewed := acquired(t, l, "renewed", redlock.WithAutoRenew(true))
		acquired(t, l, "first", redlock.WithTTL(time.Second))
		second := acquired(t, l, "second")
		require.InDelta(t, validFor(redlock.DefaultTTL), took(func() { <-second.Done() }), float64(time.Millisecond))
		time.Sleep(2 * redlock.DefaultTTL)
		require.NoError(t, renewed.Err())
	})
}

type blockAtLoss chan struct{}

func (b blockAtLoss) Observe(_ context.Context, e redlock.Event) {
	if _, lost := e.(redlock.Lost); lost {
		<-b
	}
}

func TestCloseWaitsForTheReportsOfLocksThatHaveExpired(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		slow := blockAtLoss(make(chan struct{}))
		l := newLocker(t, newCluster(t, 1), redlock.WithObserver(slow))
		names := []string{"a", "b", "c"}
		for _, name := range names {
			acquired(t, l, name)
		}
		time.Sleep(redlock.DefaultTTL)
		go l.Close() //nolint:errcheck // It returns no error.
		for _, name := range names {
			time.Sleep(time.Second)
			select {
			case slow <- struct{}{}:
			default:
				t.Errorf("the loss of %q is not being reported", name)
			}
		}
	})
}
