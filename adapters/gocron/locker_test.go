package redlockgocron_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/redigo"
	"github.com/gomodule/redigo/redis"
	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	redlockgocron "github.com/redquorum/go-redlock/adapters/gocron"
	"github.com/redquorum/go-redlock/internal/testkit/borrowed"
	"github.com/redquorum/go-redlock/internal/token"
	"github.com/redquorum/go-redlock/redlock"
)

func TestReplicasWithDifferentClocksRunAShortJobOnce(t *testing.T) {
	bubble(t, 3, func(t *testing.T, s *scene) {
		for _, first := range seconds(10, 10, 11, 37) {
			s.start(gocron.WithDistributedLocker(s.locker(30*time.Second)), replica{first: first, every: time.Minute})
		}
		time.Sleep(3 * time.Minute)
		assert.Equal(t, seconds(10, 70, 130), s.started())
		assert.Empty(t, s.logged(), "a run on another replica is no failure")
	})
}

func TestARunThatIsSkippedBehindAHungJobIsLogged(t *testing.T) {
	bubble(t, 3, func(t *testing.T, s *scene) {
		s.start(gocron.WithDistributedLocker(s.locker(10*time.Second)), replica{every: time.Hour, takes: 90 * time.Second})
		skipper := s.locker(10*time.Second, redlock.WithLogger(slog.New(s)))
		s.start(gocron.WithDistributedLocker(skipper), replica{first: time.Second, every: time.Minute})
		time.Sleep(100 * time.Second)
		assert.Equal(t, seconds(0), s.started())
		assert.Equal(t, []slog.Level{slog.LevelWarn}, s.logged())
	})
}

func TestALockerMayOutlastTheGuardButAnElectorMayNot(t *testing.T) {
	bubble(t, 3, func(t *testing.T, s *scene) {
		guard, long := redlock.WithFailoverGuard(10*time.Second), redlock.WithLongWindow(true)
		_, err := redlockgocron.NewElector(s.connect(guard, long), "scheduler", time.Minute)
		require.ErrorIs(t, err, redlock.ErrConfig)

		byOption, err := redlockgocron.NewLocker(s.connect(guard), time.Minute, redlockgocron.WithLockOptions(long))
		require.NoError(t, err)
		byDefault, err := redlockgocron.NewLocker(s.connect(guard), time.Minute)
		require.NoError(t, err)
		s.start(gocron.WithDistributedLocker(byOption), replica{every: time.Hour})
		s.start(gocron.WithDistributedLocker(byDefault), replica{first: 50 * time.Second, every: time.Hour})
		time.Sleep(2 * time.Minute)
		assert.Len(t, s.started(), 1)
		assert.Empty(t, s.logged())
	})
}

func TestSplitVotesDoNotLeaveTheJobToNobody(t *testing.T) {
	bubble(t, 3, func(t *testing.T, s *scene) {
		// Two rivals have won one vote each, and withdraw them without a notification.
		s.nodes.Node(0).Set(job, "first rival", 10*time.Millisecond)
		s.nodes.Node(1).Set(job, "second rival", 10*time.Millisecond)
		l := s.locker(500*time.Millisecond, redlock.WithMaxAttempts(1), redlock.WithRetryDelay(time.Second, time.Second))
		s.start(gocron.WithDistributedLocker(l), replica{every: time.Hour})
		time.Sleep(5 * time.Second)
		assert.Equal(t, seconds(0), s.started())
	})
}

// Shutdown cancels the same context, but it polls for the end of jobs, which stops virtual time.
func TestALongJobKeepsItsLockEvenIfItsContextEnds(t *testing.T) {
	bubble(t, 3, func(t *testing.T, s *scene) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s.start(gocron.WithDistributedLocker(s.locker(time.Second)),
			replica{every: time.Hour, takes: time.Minute, with: []gocron.JobOption{gocron.WithContext(ctx)}})
		s.start(gocron.WithDistributedLocker(s.locker(time.Second)), replica{first: 45 * time.Second, every: time.Hour})
		time.Sleep(time.Second)
		cancel()
		time.Sleep(time.Minute)
		assert.Equal(t, seconds(0), s.started())
		assert.Empty(t, s.nodes.Holders(job))
		assert.Empty(t, s.logged())
	})
}

func TestUnlockWithACancelledContextWaitsForTheNodes(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		lock, err := s.locker(time.Second).Lock(ctx, job)
		require.NoError(t, err)
		cancel()
		time.Sleep(2 * time.Second)
		s.nodes.Node(0).SetDelay(100 * time.Millisecond)
		require.NoError(t, lock.Unlock(ctx))
		_, left, _ := s.nodes.Node(0).Get(job)
		assert.LessOrEqual(t, left, 500*time.Millisecond, "the release has not arrived")
	})
}

func TestAnOutageIsLoggedAndDiffersFromARunElsewhere(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		skips := make(chan error, 2)
		s.nodes.Node(0).Set(job, token.New("another replica", 1), time.Minute)
		s.start(gocron.WithDistributedLocker(s.locker(time.Second)), replica{every: time.Minute, with: []gocron.JobOption{
			gocron.WithEventListeners(gocron.AfterLockError(func(_ uuid.UUID, _ string, err error) { skips <- err })),
		}})
		require.ErrorIs(t, <-skips, redlock.ErrTaken)
		assert.Empty(t, s.logged())

		s.nodes.Node(0).Stop()
		err := <-skips
		require.ErrorIs(t, err, redlock.ErrNoQuorum)
		require.NotErrorIs(t, err, redlock.ErrTaken)
		assert.Equal(t, []slog.Level{slog.LevelError}, s.logged())
		assert.Empty(t, s.started())
	})
}

func TestShutdownEndsTheWaitWithoutALogEntry(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		shutdown := s.start(gocron.WithDistributedLocker(s.locker(time.Second, redlock.WithFailoverGuard(time.Minute))), replica{every: time.Hour})
		time.Sleep(5 * time.Second)
		shutdown()
		assert.Equal(t, 5*time.Second, time.Since(s.began))
		assert.Empty(t, s.logged())
	})
}

func TestAJobThatIsDueDuringAPauseOfTheGuardRunsLateAndOnce(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		for range 3 {
			s.start(gocron.WithDistributedLocker(s.locker(30*time.Second, redlock.WithFailoverGuard(time.Minute))), replica{every: time.Hour})
		}
		time.Sleep(3 * time.Minute)
		require.Len(t, s.started(), 1)
		assert.Greater(t, s.started()[0], time.Minute)
	})
}

func TestAnIntervalBelowTheMinimumHoldSkipsRunsWithAWarning(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		s.start(gocron.WithDistributedLocker(s.locker(15*time.Second)), replica{first: time.Second, every: 10 * time.Second})
		time.Sleep(25 * time.Second)
		assert.Equal(t, seconds(1, 21), s.started())
		assert.Equal(t, []slog.Level{slog.LevelWarn}, s.logged())
	})
}

func TestAJobGoesOnAfterItsLockIsLostAndThatIsLogged(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		s.start(gocron.WithDistributedLocker(s.locker(time.Second)), replica{every: time.Hour, takes: time.Minute})
		s.start(gocron.WithDistributedLocker(s.locker(time.Second)), replica{first: 30 * time.Second, every: time.Hour})
		time.Sleep(time.Second)
		require.True(t, s.nodes.Node(0).Delete(job))
		time.Sleep(time.Minute)
		assert.Equal(t, seconds(0, 30), s.started())
		assert.Equal(t, []slog.Level{slog.LevelError}, s.logged())
	})
}

func TestAnUnconfirmedReleaseIsLogged(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		lock, err := s.locker(time.Minute).Lock(t.Context(), job)
		require.NoError(t, err)
		s.nodes.Node(0).Stop()
		require.ErrorIs(t, lock.Unlock(t.Context()), redlock.ErrNoQuorum)
		assert.Equal(t, []slog.Level{slog.LevelWarn}, s.logged())
	})
}

// gocron-redis-lock locks a redsync mutex whose name is the key that gocron passes.
func TestALockerAndARedsyncMutexExcludeEachOther(t *testing.T) {
	for _, prefix := range []string{"", "billing:"} {
		bubble(t, 1, func(t *testing.T, s *scene) {
			client := &redis.Pool{Dial: func() (redis.Conn, error) {
				return redis.Dial("tcp", s.nodes.Addrs()[0], redis.DialContextFunc(s.nodes.Dial))
			}}
			defer client.Close()
			old := redsync.New(redigo.NewPool(client)).NewMutex(prefix + job)

			require.NoError(t, old.LockContext(t.Context()))
			s.start(gocron.WithDistributedLocker(s.locker(30*time.Second, redlock.WithKeyPrefix(prefix))), replica{first: time.Second, every: time.Minute, takes: 15 * time.Second})
			time.Sleep(5 * time.Second)
			_, err := old.UnlockContext(t.Context())
			require.NoError(t, err)

			time.Sleep(time.Minute)
			assert.Equal(t, seconds(61), s.started(), "the run under the old lock is skipped")
			require.Error(t, old.LockContext(t.Context()), "the job is running")
			time.Sleep(time.Until(s.began.Add(80 * time.Second)))
			require.Error(t, old.LockContext(t.Context()), "the minimum hold is not over")
			time.Sleep(15 * time.Second)
			require.NoError(t, old.LockContext(t.Context()))
		})
	}
}

func TestBadArgumentsAreRefusedAtStartup(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		locker := s.connect(redlock.WithRestartGuard(time.Minute))
		for name, c := range map[string]struct {
			locker  *redlock.Locker
			minHold time.Duration
			opts    []redlockgocron.Option
		}{
			"no locker":           {nil, time.Second, nil},
			"hold without a unit": {locker, 30, nil},
			"nil option":          {locker, time.Second, []redlockgocron.Option{nil}},
			"nil logger":          {locker, time.Second, []redlockgocron.Option{redlockgocron.WithLogger(nil)}},
			"a minimum hold":      {locker, time.Second, []redlockgocron.Option{redlockgocron.WithLockOptions(redlock.WithMinHold(time.Second))}},
			"a wait":              {locker, time.Second, []redlockgocron.Option{redlockgocron.WithLockOptions(redlock.WithMaxWait(time.Second))}},
			"attempts":            {locker, time.Second, []redlockgocron.Option{redlockgocron.WithLockOptions(redlock.WithMaxAttempts(1))}},
			"a tolerance":         {locker, time.Second, []redlockgocron.Option{redlockgocron.WithLockOptions(redlock.WithOutageTolerance(0))}},
			"no renewal":          {locker, time.Second, []redlockgocron.Option{redlockgocron.WithLockOptions(redlock.WithAutoRenew(false))}},
			"shared lock":         {locker, time.Second, []redlockgocron.Option{redlockgocron.WithLockOptions(redlock.WithShared(true))}},
		} {
			_, err := redlockgocron.NewLocker(c.locker, c.minHold, c.opts...)
			require.ErrorIs(t, err, redlock.ErrConfig, name)
		}
		_, err := redlockgocron.NewElector(locker, "scheduler", time.Hour)
		require.ErrorContains(t, err, "minimum hold of 1h0m0s: redlock: WithRestartGuard(1m0s): shorter")
		_, err = redlockgocron.NewElector(locker, "", time.Second)
		require.ErrorIs(t, err, redlock.ErrConfig)
		_, err = redlockgocron.NewLocker(locker, time.Second)
		require.NoError(t, err)
		synctest.Wait()
		assert.Zero(t, s.nodes.Node(0).Commands())
	})
}

func TestAKeyThatIsNoReplicasLockIsLoggedAsAFailure(t *testing.T) {
	bubble(t, 3, func(t *testing.T, s *scene) {
		s.nodes.Node(0).Stop()
		for _, name := range []string{job, "scheduler"} {
			s.nodes.Node(1).Set(name, "stale", time.Hour)
		}
		_, err := s.locker(10*time.Second).Lock(t.Context(), job)
		require.ErrorIs(t, err, redlock.ErrNoQuorum)
		require.ErrorIs(t, s.elector(s.connect()).IsLeader(t.Context()), redlock.ErrNoQuorum)
		require.Equal(t, []slog.Level{slog.LevelError, slog.LevelError}, s.logged())
	})
}

func TestAReplicaThatMovesToAnotherPrefixDoesNotRepeatTheRunsOfAnOldOne(t *testing.T) {
	bubble(t, 3, func(t *testing.T, s *scene) {
		old, mover := s.locker(30*time.Second), s.locker(30*time.Second, redlock.WithKeyPrefix("jobs:"), redlock.WithPrevious(s.connect()))
		// The old replica is due at 10 s and 70 s, and the mover at 15 s and 65 s.
		s.start(gocron.WithDistributedLocker(old), replica{first: 10 * time.Second, every: time.Minute})
		s.start(gocron.WithDistributedLocker(mover), replica{first: 15 * time.Second, every: 50 * time.Second})
		time.Sleep(100 * time.Second)
		assert.Equal(t, seconds(10, 65), s.started())
		assert.Empty(t, s.logged())
	})
}

func TestALockerAndAnElectorOutliveTheNamesOfTheirCaller(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		var request borrowed.Strings
		jobs := s.locker(time.Minute)
		_, err := jobs.Lock(t.Context(), request.Of("report"))
		require.NoError(t, err)
		elector, err := redlockgocron.NewElector(s.connect(), request.Of("scheduler"), time.Second)
		require.NoError(t, err)
		defer elector.Close()
		request.Reuse()

		require.NoError(t, elector.IsLeader(t.Context()))
		assert.Subset(t, s.nodes.Node(0).Keys(), []string{"report", "scheduler"})
		_, err = jobs.Lock(t.Context(), "report")
		require.ErrorIs(t, err, redlock.ErrTaken)
		assert.Equal(t, []slog.Level{slog.LevelWarn}, s.logged(), "the job is due again too soon")
	})
}

func TestAJobWithAPasswordInItsNameIsRefusedWithoutShowingIt(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		var log strings.Builder
		l, err := redlockgocron.NewLocker(s.connect(), time.Minute, redlockgocron.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		require.NoError(t, err)
		for range 2 {
			_, err = l.Lock(t.Context(), "sync postgres://ann:sesame@db/shop")
			require.ErrorIs(t, err, redlock.ErrConfig)
		}
		assert.Contains(t, log.String(), "includes a password")
		assert.NotContains(t, log.String(), "sesame")
	})
}
