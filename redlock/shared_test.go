package redlock_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	. "github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/internal/waiting"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/leader"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

var asReader = redlock.WithShared(true)

// inLine starts to wait for Job, and returns once the caller is asleep. It gets nil if ctx ends.
func inLine(ctx context.Context, l *redlock.Locker, opts ...redlock.LockOption) <-chan *redlock.Lock {
	got := make(chan *redlock.Lock, 1)
	go func() {
		k, _ := l.Acquire(ctx, Job, opts...)
		got <- k
	}()
	time.Sleep(20 * time.Millisecond)
	return got
}

func requireBarred(t *testing.T, l *redlock.Locker) {
	t.Helper()
	synctest.Wait()
	_, err := l.TryAcquire(t.Context(), Job, asReader)
	RequireOutcome(t, err, redlock.ErrTaken)
	require.True(t, RequireQuorumError(t, err).WriterWaits)
}

func TestReadersShareALockAndAWriterHasItAlone(t *testing.T) {
	synctest.Test(Parallel(t), func(t *testing.T) {
		c := NewCluster(t, 3)
		l := NewLocker(t, c)
		for _, reader := range []*redlock.Lock{Acquired(t, l, Job, asReader), Acquired(t, l, Job, asReader)} {
			assert.True(t, reader.Shared())
			_, err := l.TryAcquire(t.Context(), Job)
			RequireOutcome(t, err, redlock.ErrTaken)
			assert.True(t, RequireQuorumError(t, err).Readers)
			require.NoError(t, reader.Release(t.Context()))
		}
		synctest.Wait()
		assert.Empty(t, c.Node(0).Keys())

		Acquired(t, l, Job, redlock.WithOwner("migration"))
		_, err := l.TryAcquire(t.Context(), Job, asReader)
		RequireOutcome(t, err, redlock.ErrTaken)
		assert.Equal(t, "migration", RequireQuorumError(t, err).Owner)
	})
}

func TestReadersOfOneProcessTakeOneRoundTripTogether(t *testing.T) {
	synctest.Test(Parallel(t), func(t *testing.T) {
		c := NewCluster(t, 1)
		l := NewLocker(t, c)
		c.Node(0).SetReplyDelay(10 * time.Millisecond)
		var readers sync.WaitGroup
		for range 8 {
			readers.Go(func() {
				_, err := l.Acquire(t.Context(), Job, asReader)
				assert.NoError(t, err)
			})
		}
		assert.Equal(t, 10*time.Millisecond, Took(readers.Wait))
	})
}

func TestACrashedReaderKeepsWritersOutForItsOwnTTL(t *testing.T) {
	for _, othersLeave := range []time.Duration{4 * time.Second, 20 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			l := NewLocker(t, NewCluster(t, 3))
			const ttl = 5 * time.Second
			Acquired(t, l, Job, asReader, redlock.WithTTL(ttl))
			other := Acquired(t, l, Job, asReader, redlock.WithAutoRenew(true))
			time.AfterFunc(othersLeave, func() { assert.NoError(t, other.Release(t.Context())) })
			took := Took(func() { require.NotNil(t, <-inLine(t.Context(), l)) })
			assert.InDelta(t, max(ttl, othersLeave), took, float64(10*time.Millisecond))
			synctest.Wait()
		})
	}
}

func TestAReaderIsRestoredOnANodeThatLostItAlthoughAWriterWaits(t *testing.T) {
	synctest.Test(Parallel(t), func(t *testing.T) {
		c := NewCluster(t, 3)
		reader := Acquired(t, NewLocker(t, c), Job, asReader)
		inLine(t.Context(), NewLocker(t, c))
		c.Node(0).Delete(Job)
		require.NoError(t, reader.Renew(t.Context()))
		synctest.Wait()
		assert.Equal(t, 3, c.Holders(Job)[scripts.SharedMarker])
	})
}

func TestAReaderWhoseKeyWasDeletedStaysLostBesideNewReaders(t *testing.T) {
	synctest.Test(Parallel(t), func(t *testing.T) {
		c := NewCluster(t, 1)
		l := NewLocker(t, c)
		old := Acquired(t, l, Job, asReader)
		c.Node(0).Delete(Job)
		Acquired(t, l, Job, asReader)
		RequireOutcome(t, old.Renew(t.Context()), redlock.ErrLost)
	})
}

func TestAWaitingWriterKeepsNewReadersOutUntilItGivesUp(t *testing.T) {
	synctest.Test(Parallel(t), func(t *testing.T) {
		c := NewCluster(t, 3)
		l := NewLocker(t, c)
		Acquired(t, l, Job, asReader, redlock.WithAutoRenew(true))
		ctx, giveUp := context.WithCancel(t.Context())
		inLine(ctx, NewLocker(t, c))
		inLine(t.Context(), NewLocker(t, c), redlock.WithMaxWait(time.Second))
		late := inLine(t.Context(), l, asReader)
		time.Sleep(20 * time.Second)
		requireBarred(t, l)
		require.Empty(t, late)

		giveUp()
		assert.Zero(t, Took(func() { require.NotNil(t, <-late) }))
	})
}

func TestADeadWriterKeepsReadersOutOnlyBriefly(t *testing.T) {
	synctest.Test(Parallel(t), func(t *testing.T) {
		c := NewCluster(t, 1)
		l, tap := NewLocker(t, c), NewWiretap(c)
		Acquired(t, l, Job, asReader, redlock.WithTTL(time.Hour))
		inLine(t.Context(), NewLocker(t, c, redlock.WithDialer(tap.Dial)))
		requireBarred(t, l)
		tap.OnDial(func(string) error { return ErrTest })
		c.Node(0).DropConnections()
		assert.LessOrEqual(t, Took(func() { require.NotNil(t, <-inLine(t.Context(), l, asReader)) }), waiting.BarFor)
	})
}

func TestWaitingReadersEnterTogetherAndThenTheNextWriter(t *testing.T) {
	synctest.Test(Parallel(t), func(t *testing.T) {
		c := NewCluster(t, 3)
		Each(c, UpTo(3), func(n *redlocktest.Node) { n.SetReplyDelay(time.Millisecond) })
		l, ctx := NewLocker(t, c), t.Context()
		first := Acquired(t, NewLocker(t, c), Job)
		early, second := inLine(ctx, l, asReader), inLine(ctx, NewLocker(t, c))
		waiters := []<-chan *redlock.Lock{early, inLine(ctx, l, asReader), inLine(ctx, NewLocker(t, c), asReader)}
		time.Sleep(4 * time.Second)

		require.NoError(t, first.Release(ctx))
		time.Sleep(20 * time.Millisecond)
		requireBarred(t, l)
		for _, reader := range waiters {
			require.Len(t, reader, 1)
		}
		for _, reader := range waiters {
			require.Empty(t, second)
			require.NoError(t, (<-reader).Release(ctx))
		}
		assert.Less(t, Took(func() { require.NotNil(t, <-second) }), 20*time.Millisecond)
	})
}

func TestTheWaitingReadersOfAProcessCostAsMuchAsOne(t *testing.T) {
	synctest.Test(Parallel(t), func(t *testing.T) {
		c := NewCluster(t, 1)
		l := NewLocker(t, c)
		Acquired(t, l, Job, asReader, redlock.WithTTL(time.Hour))
		inLine(t.Context(), l)
		for range 100 {
			inLine(t.Context(), l, asReader)
		}
		before := Calls(c)[0]
		time.Sleep(10 * time.Second)
		assert.Less(t, Calls(c)[0]-before, 100)
	})
}

func TestAWriterThatGivesUpAdmitsTheReadersAheadOfTheNextWriter(t *testing.T) {
	synctest.Test(Parallel(t), func(t *testing.T) {
		c, ctx := NewCluster(t, 1), t.Context()
		Acquired(t, NewLocker(t, c), Job, asReader)
		impatient := inLine(ctx, NewLocker(t, c), redlock.WithMaxWait(time.Second))
		ahead := inLine(ctx, NewLocker(t, c), asReader)
		inLine(ctx, NewLocker(t, c))
		behind := inLine(ctx, NewLocker(t, c), asReader)
		<-impatient
		synctest.Wait()
		assert.Len(t, ahead, 1)
		assert.Empty(t, behind)
	})
}

func TestNeitherReadersNorWritersStarve(t *testing.T) {
	for name, tc := range map[string]struct {
		processes int
		hold      time.Duration
	}{"one process": {1, 7 * time.Millisecond}, "long holds": {6, 7 * time.Millisecond}, "short holds": {6, 0}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(Parallel(t), func(t *testing.T) {
				c := NewCluster(t, 3)
				lockers := make([]*redlock.Locker, tc.processes)
				for i := range lockers {
					lockers[i] = NewLocker(t, c)
				}
				Each(c, UpTo(3), func(n *redlocktest.Node) { n.SetReplyDelay(time.Millisecond) })
				const writerWeight = 100
				var inside atomic.Int32
				var callers sync.WaitGroup
				end := time.Now().Add(500 * time.Millisecond)
				for i, weight := range []int32{1, 1, 1, 1, writerWeight, writerWeight} {
					work := func(context.Context, *redlock.Lock) error {
						assert.LessOrEqual(t, inside.Add(weight), int32(writerWeight))
						time.Sleep(tc.hold)
						inside.Add(-weight)
						return nil
					}
					callers.Go(func() {
						time.Sleep(time.Duration(i) * 1700 * time.Microsecond)
						for time.Now().Before(end) {
							assert.NoError(t, lockers[i%len(lockers)].Do(t.Context(), Job, work,
								redlock.WithShared(weight == 1), redlock.WithMaxWait(200*time.Millisecond)), "caller %d", i)
						}
					})
				}
				callers.Wait()
			})
		})
	}
}

func TestTheFailoverGuardCoversReaders(t *testing.T) {
	synctest.Test(Parallel(t), func(t *testing.T) {
		c := NewCluster(t, 1)
		l := ColdLocker(t, c, redlock.WithFailoverGuard(redlock.DefaultTTL))
		survivor := <-inLine(t.Context(), l, asReader, redlock.WithAutoRenew(true))
		c.Node(0).StopReplication()
		forgotten := Acquired(t, l, Job, asReader)
		require.NoError(t, c.Node(0).FailOver())
		time.Sleep(2 * time.Second)

		_, err := l.TryAcquire(t.Context(), Job, asReader)
		assert.Positive(t, RequireQuorumError(t, err).Pause)
		RequireOutcome(t, forgotten.Renew(t.Context()), redlock.ErrLost)
		time.Sleep(time.Minute)
		require.NoError(t, survivor.Release(t.Context()))
	})
}

func TestWhatCannotBeSharedIsRefused(t *testing.T) {
	synctest.Test(Parallel(t), func(t *testing.T) {
		c := NewCluster(t, 1)
		l, ctx := NewLocker(t, c), t.Context()
		work := func(context.Context, *redlock.Lock) error { return ErrTest }
		_, asDefault := redlock.New(c.Addrs(), asReader)
		_, resumed := l.Resume(ctx, []string{Job}, "token", asReader)
		_, marker := l.Resume(ctx, []string{Job}, scripts.SharedMarker)
		for want, err := range map[string]error{
			"as a default":   asDefault,
			"resumed":        resumed,
			"marker":         marker,
			"fencing number": l.Do(ctx, Job, work, asReader, redlock.WithFencing(true)),
			"minimum hold":   l.Do(ctx, Job, work, asReader, redlock.WithMinHold(time.Second)),
			"2 names":        l.DoAll(ctx, []string{"a", "b"}, work, asReader),
			"permit":         semaphore.Do(ctx, l, Job, 2, work, asReader),
			"leadership":     leader.Run(ctx, l, Job, work, asReader, redlock.WithFencing(false)),
		} {
			RequireOutcome(t, err, redlock.ErrConfig)
			assert.ErrorContains(t, err, want)
		}
	})
}
