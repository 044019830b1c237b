package redlockgocron_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

func TestOnlyTheLeaderRunsJobsFromTheFirstOn(t *testing.T) {
	bubble(t, 3, func(t *testing.T, s *scene) {
		for i := range 3 {
			s.nodes.Node(i).SetDelay(10 * time.Millisecond) // The job is due before the first election is over.
		}
		for range 3 {
			s.start(gocron.WithDistributedElector(s.elector(s.connect())), replica{every: 20 * time.Second})
		}
		time.Sleep(50 * time.Second)
		assert.Equal(t, seconds(0, 20, 40), s.started())
		assert.Empty(t, s.logged())
	})
}

func TestASuccessorDoesNotRepeatTheLastRunOfTheLeader(t *testing.T) {
	bubble(t, 3, func(t *testing.T, s *scene) {
		leader := s.elector(s.connect())
		require.NoError(t, leader.IsLeader(t.Context()))
		shutdown := s.start(gocron.WithDistributedElector(leader), replica{first: 20 * time.Second, every: 20 * time.Second})
		s.start(gocron.WithDistributedElector(s.elector(s.connect())), replica{first: 22 * time.Second, every: 20 * time.Second})
		time.Sleep(20100 * time.Millisecond)
		shutdown()
		require.NoError(t, leader.Close())
		assert.Equal(t, 24*time.Second, time.Since(s.began))
		time.Sleep(20 * time.Second)
		assert.Equal(t, seconds(20, 42), s.started())
		require.ErrorIs(t, leader.IsLeader(t.Context()), redlock.ErrClosed)
	})
}

func TestALeaderThatIsSteppingDownStartsNoJob(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		leader := s.elector(s.connect())
		require.NoError(t, leader.IsLeader(t.Context()))
		go func() { assert.NoError(t, leader.Close()) }()
		time.Sleep(time.Second)
		require.ErrorIs(t, leader.IsLeader(t.Context()), redlock.ErrClosed)
	})
}

func TestAnOutageEndsTheLeadershipIsLoggedAndPasses(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		leader := s.elector(s.connect())
		require.NoError(t, leader.IsLeader(t.Context()))
		follower := s.elector(s.connect())
		require.ErrorIs(t, follower.IsLeader(t.Context()), redlock.ErrTaken)

		s.nodes.Node(0).Stop()
		time.Sleep(20 * time.Second)
		assert.Equal(t, []slog.Level{slog.LevelError}, s.logged(), "the loss is logged")
		require.ErrorIs(t, leader.IsLeader(t.Context()), redlock.ErrNoQuorum)
		require.ErrorIs(t, follower.IsLeader(t.Context()), redlock.ErrNoQuorum)
		assert.Len(t, s.logged(), 3, "each skipped run is logged")

		require.NoError(t, follower.Close())
		require.NoError(t, s.nodes.Node(0).Restart())
		time.Sleep(20 * time.Second)
		require.NoError(t, leader.IsLeader(t.Context()))
	})
}

func TestALeaderWhoseLockIsLostStartsNoJob(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		leader := s.elector(s.connect())
		require.NoError(t, leader.IsLeader(t.Context()))
		s.nodes.Node(0).Hang()
		// The release of the expired lock still waits for the node, so the campaign has no result yet.
		time.Sleep(8500 * time.Millisecond)
		require.ErrorIs(t, leader.IsLeader(t.Context()), redlock.ErrLost)
	})
}

func TestAnElectorReportsAPauseOfTheGuardAndLeadsAfterIt(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		e := s.elector(s.connect(redlock.WithFailoverGuard(10 * time.Second)))
		require.ErrorAs(t, e.IsLeader(t.Context()), new(*pool.PausedError))
		time.Sleep(20 * time.Second)
		require.NoError(t, e.IsLeader(t.Context()))
	})
}

func TestAnElectorBacksOffAfterAPermanentFailure(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		s.nodes.Node(0).SetDelay(time.Millisecond) // A busy loop would otherwise stop the virtual clock.
		s.nodes.Node(0).SetError("NOPERM no permissions", "EVALSHA", "EVAL")
		require.ErrorIs(t, s.elector(s.connect()).IsLeader(t.Context()), redlock.ErrNoQuorum)
		assert.Less(t, time.Since(s.began), 100*time.Millisecond, "the first election does not wait for a retry")
		time.Sleep(5 * time.Second)
		assert.Less(t, s.nodes.Node(0).CountOf("EVALSHA"), 200)
	})
}

func TestIsLeaderStopsWaitingWhenItsContextEnds(t *testing.T) {
	bubble(t, 1, func(t *testing.T, s *scene) {
		s.nodes.Node(0).Hang()
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		require.ErrorIs(t, s.elector(s.connect()).IsLeader(ctx), context.DeadlineExceeded)
		assert.Equal(t, time.Millisecond, time.Since(s.began))
	})
}

func TestAnElectorEndsWithItsLocker(t *testing.T) {
	for name, end := range map[string]func(context.Context, *redlock.Locker) error{
		"Close":    func(_ context.Context, l *redlock.Locker) error { return l.Close() },
		"Shutdown": func(ctx context.Context, l *redlock.Locker) error { return l.Shutdown(ctx) },
	} {
		bubble(t, 1, func(t *testing.T, s *scene) {
			locker := s.connect()
			e := s.elector(locker)
			require.NoError(t, e.IsLeader(t.Context()))
			require.NoError(t, end(t.Context(), locker))
			synctest.Wait()
			require.ErrorIs(t, e.IsLeader(t.Context()), redlock.ErrClosed, name)
		})
	}
}
