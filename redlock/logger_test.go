package redlock_test

import (
	"bytes"
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/internal/asynclog"
	"github.com/redquorum/go-redlock/redlock/leader"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

func TestWhatNoErrorSaysIsLogged(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		var log bytes.Buffer
		c := newCluster(t, 3)
		l := newLocker(t, c, redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		k := acquired(t, l, job, redlock.WithAutoRenew(true))
		require.Empty(t, log.String(), "there is nothing to say yet")

		for i := range 3 {
			c.Node(i).SetError("NOPERM no channel", "SUBSCRIBE")
		}
		for range 2 { // and it is said once
			_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(harness.Size(time.Minute, 5*time.Second)))
			requireOutcome(t, err, redlock.ErrTaken)
			time.Sleep(harness.Size(5*time.Minute, 2*time.Minute))
		}
		synctest.Wait()
		require.Equal(t, 3, strings.Count(log.String(), "cannot notify waiters"), log.String())

		c.Node(0).Stop()
		c.Node(1).Stop()
		<-k.Done()
		require.NoError(t, c.Node(0).Restart())
		synctest.Sleep(time.Minute)
		text := log.String()
		require.Equal(t, 1, strings.Count(text, `level=WARN msg="lock lost" names=[job] owner=`), text)
		require.Equal(t, 2, strings.Count(text, `level=WARN msg="node failed" node=`), text)
		require.Equal(t, 1, strings.Count(text, `level=INFO msg="node is back" node=node1.redlocktest:6379`), text)
		require.NotContains(t, text, k.Token())
	})
}

func TestAReleaseWhoseErrorIsNotReturnedIsLoggedAtABoundedRate(t *testing.T) {
	type work = func(context.Context, *redlock.Lock) error
	for name, run := range map[string]func(context.Context, *redlock.Locker, string, work) error{
		"Do": func(ctx context.Context, l *redlock.Locker, name string, fn work) error { return l.Do(ctx, name, fn) },
		"DoOnce": func(ctx context.Context, l *redlock.Locker, name string, fn work) error {
			_, err := l.DoOnce(ctx, name, time.Second, fn)
			return err
		},
		"permit": func(ctx context.Context, l *redlock.Locker, name string, fn work) error {
			return semaphore.Do(ctx, l, name, 1, fn)
		},
		"leader": func(ctx context.Context, l *redlock.Locker, name string, fn work) error {
			ctx, resign := context.WithCancel(ctx)
			defer resign()
			return leader.Run(ctx, l, name, func(ctx context.Context, term *redlock.Lock) error {
				defer resign()
				return fn(ctx, term)
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				var log bytes.Buffer
				c := newCluster(t, 1)
				l := newLocker(t, c, redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
				require.NoError(t, run(t.Context(), l, "confirmed", func(context.Context, *redlock.Lock) error { return nil }))
				for i := range 6 { // They begin three seconds apart.
					require.NoError(t, run(t.Context(), l, "refused"+strconv.Itoa(i), func(context.Context, *redlock.Lock) error {
						c.Node(0).SetError("NOREPLICAS Not enough good replicas to write.", "EVAL", "EVALSHA")
						return nil
					}))
					c.Node(0).SetError("")
					time.Sleep(3 * time.Second)
				}
				require.NoError(t, l.Close())
				require.Regexp(t, `^.* level=WARN msg="release not confirmed.* names=.refused0.*NOREPLICAS.* others_not_logged=0\n`+
					`.* names=.refused4.* others_not_logged=3\n$`, log.String())
			})
		})
	}
}

// slowLog counts what was written to it.
type slowLog struct{ lines atomic.Int32 }

func (l *slowLog) Write(line []byte) (int, error) {
	time.Sleep(100 * time.Millisecond)
	l.lines.Add(1)
	return len(line), nil
}

func TestNothingIsLoggedAfterClose(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		var log slowLog
		c := newCluster(t, 3)
		l := newLocker(t, c, redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		<-acquired(t, l, job, redlock.WithAutoRenew(true), redlock.WithMaxHold(time.Second)).Done()
		synctest.Wait()
		require.NoError(t, l.Close())
		require.EqualValues(t, 1, log.lines.Load())
	})
}

// blockedLog is the handler of a standard error that nobody reads until drained is closed. The handlers
// of package slog would wait for a mutex meanwhile, which stops the virtual clock.
type blockedLog struct {
	slog.Handler
	drained chan struct{}
}

func (l blockedLog) Handle(ctx context.Context, r slog.Record) error {
	<-l.drained
	return l.Handler.Handle(ctx, r)
}

func TestALoggerThatBlocksCostsNoLockAndDropsNoLineSilently(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		const losses = asynclog.Size + 10
		var text bytes.Buffer
		log := blockedLog{slog.NewTextHandler(&text, nil), make(chan struct{})}
		c := newCluster(t, 1)
		l := newLocker(t, c, redlock.WithLogger(slog.New(log)))
		kept, deleted := acquired(t, l, job, redlock.WithAutoRenew(true)), acquired(t, l, "deleted")
		c.Node(0).Delete("deleted")
		<-deleted.Done() // The goroutine that reads the replies finds this out.
		time.Sleep(2 * redlock.DefaultTTL)
		released(t, kept)

		for i := range losses - 1 {
			<-acquired(t, l, strconv.Itoa(i), redlock.WithMaxHold(3*time.Second)).Done() // Faster losses would share a line.
			synctest.Wait()
		}
		close(log.drained)
		require.NoError(t, l.Close())
		written := strings.Count(text.String(), "lock lost")
		require.Less(t, written, losses)
		require.Contains(t, text.String(), `the logger is too slow" lines=`+strconv.Itoa(losses-written))
	})
}

func TestNewWarnsOfADefaultTTLThatItsGuardRefuses(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		var log bytes.Buffer
		c := newCluster(t, 1)
		logger, guard := redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))), redlock.WithRestartGuard(5*time.Second)
		require.NoError(t, newLocker(t, c, logger, guard).Close())
		a, err := admin.New(c.Addrs(), logger, guard, redlock.WithTTL(10*time.Second))
		require.NoError(t, err)
		require.NoError(t, a.Close())
		require.Empty(t, log.String(), "the TTL fits, or no lock uses it")

		require.NoError(t, newLocker(t, c, logger, guard, redlock.WithTTL(10*time.Second)).Close())
		require.Regexp(t, `level=WARN .*WithRestartGuard\(5s\).*WithTTL\(10s\)`, log.String())
	})
}
