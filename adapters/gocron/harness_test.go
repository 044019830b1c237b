package redlockgocron_test

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	redlockgocron "github.com/redquorum/go-redlock/adapters/gocron"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const job = "invoices"

// scene is a test in virtual time. It is also the log handler of all its replicas.
type scene struct {
	slog.Handler
	t     *testing.T
	nodes *redlocktest.Cluster
	began time.Time

	mu     sync.Mutex // It guards what follows.
	levels []slog.Level
	runs   []time.Duration // They are the starts of the job, in whole seconds since began.
}

func bubble(t *testing.T, nodes int, body func(t *testing.T, s *scene)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		body(t, &scene{Handler: slog.DiscardHandler, t: t, nodes: redlocktest.StartPiped(t, nodes), began: time.Now()})
	})
}

func (s *scene) Enabled(context.Context, slog.Level) bool { return true }

func (s *scene) Handle(_ context.Context, r slog.Record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.levels = append(s.levels, r.Level)
	return nil
}

func (s *scene) logged() []slog.Level {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.levels)
}

func (s *scene) started() []time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.runs)
}

func (s *scene) connect(opts ...redlock.Option) *redlock.Locker {
	locker, err := redlock.New(s.nodes.Addrs(), append([]redlock.Option{redlock.WithDialer(s.nodes.Dial)}, opts...)...)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { assert.NoError(s.t, locker.Close()) })
	return locker
}

func (s *scene) locker(minHold time.Duration, opts ...redlock.Option) *redlockgocron.Locker {
	l, err := redlockgocron.NewLocker(s.connect(opts...), minHold, redlockgocron.WithLogger(slog.New(s)))
	require.NoError(s.t, err)
	return l
}

func (s *scene) elector(locker *redlock.Locker, opts ...redlock.LockOption) *redlockgocron.Elector {
	e, err := redlockgocron.NewElector(locker, "scheduler", 4*time.Second, redlockgocron.WithLogger(slog.New(s)), redlockgocron.WithLockOptions(opts...))
	require.NoError(s.t, err)
	s.t.Cleanup(func() { assert.NoError(s.t, e.Close()) })
	return e
}

// replica is a scheduler with one job.
type replica struct {
	first time.Duration // It is when the job is first due, counted from the start of the test.
	every time.Duration
	takes time.Duration
	with  []gocron.JobOption
}

// start runs the scheduler of a replica, and returns the function that shuts it down.
func (s *scene) start(distributed gocron.SchedulerOption, r replica) (shutdown func()) {
	scheduler, err := gocron.NewScheduler(distributed)
	require.NoError(s.t, err)
	first := gocron.WithStartImmediately()
	if r.first > 0 {
		first = gocron.WithStartDateTime(s.began.Add(r.first))
	}
	_, err = scheduler.NewJob(gocron.DurationJob(r.every), gocron.NewTask(func() {
		s.mu.Lock()
		s.runs = append(s.runs, time.Since(s.began).Truncate(time.Second))
		s.mu.Unlock()
		time.Sleep(r.takes)
	}), append(r.with, gocron.WithName(job), gocron.WithStartAt(first))...)
	require.NoError(s.t, err)
	scheduler.Start()
	shutdown = sync.OnceFunc(func() { assert.NoError(s.t, scheduler.Shutdown()) })
	s.t.Cleanup(shutdown)
	return shutdown
}

func seconds(counts ...int) []time.Duration {
	all := make([]time.Duration, len(counts))
	for i, n := range counts {
		all[i] = time.Duration(n) * time.Second
	}
	return all
}
