package redlock_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/leader"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

const readOnly = "READONLY You can't write against a read only replica."

// withoutMaster runs a test with a new Locker, for each reply that may mean a failover or a wrong address.
// The Locker has a pool, because one with an address takes CLUSTERDOWN for a failover anyway.
func withoutMaster(t *testing.T, caller string, test func(t *testing.T, l *redlock.Locker, n *redlocktest.Node, reply string)) {
	t.Helper()
	for _, reply := range []string{
		readOnly,
		"CLUSTERDOWN The cluster is down",
		"ERR No such master with that name",
	} {
		t.Run(caller+", "+reply, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 1)
				c.Node(0).SetError(reply, "EVALSHA", "EVAL")
				l, err := redlock.NewWithPools([]*redis.Pool{{Dial: func() (redis.Conn, error) {
					return redis.Dial("tcp", c.Node(0).Addr(), redis.DialContextFunc(c.Dial))
				}}})
				require.NoError(t, err)
				defer l.Close()
				test(t, l, c.Node(0), reply)
			})
		})
	}
}

func noWork(context.Context, *redlock.Lock) error { return nil }

// patientCallers all put up with an outage of five seconds.
var patientCallers = map[string]func(context.Context, *redlock.Locker) error{
	"a writer": func(ctx context.Context, l *redlock.Locker) error { return l.Do(ctx, job, noWork) },
	"a reader": func(ctx context.Context, l *redlock.Locker) error {
		return l.Do(ctx, job, noWork, redlock.WithShared(true))
	},
	"a permit": func(ctx context.Context, l *redlock.Locker) error { return semaphore.Do(ctx, l, job, 1, noWork) },
	"a job": func(ctx context.Context, l *redlock.Locker) error {
		_, err := l.DoOnce(ctx, job, time.Minute, noWork)
		return err
	},
}

func TestANewLockerWaitsForAMaster(t *testing.T) {
	for caller, call := range patientCallers {
		withoutMaster(t, caller, func(t *testing.T, l *redlock.Locker, n *redlocktest.Node, _ string) {
			time.AfterFunc(4*time.Second, func() { n.SetError("") })
			elapsed := took(func() { require.NoError(t, call(t.Context(), l)) })
			assert.GreaterOrEqual(t, elapsed, 4*time.Second)
		})
	}
}

func TestAWrongAddressIsReportedAfterTheTolerance(t *testing.T) {
	for caller, call := range patientCallers {
		withoutMaster(t, caller, func(t *testing.T, l *redlock.Locker, _ *redlocktest.Node, reply string) {
			elapsed := took(func() { requireWrongAddress(t, call(t.Context(), l), reply) })
			assert.InDelta(t, 5, elapsed.Seconds(), 0.1)
		})
	}
}

// replicaWithHolders returns a new Locker at a replica, which shows holders from the first second on.
func replicaWithHolders(t *testing.T, opts ...redlock.Option) (*redlock.Locker, *redlocktest.Node) {
	t.Helper()
	c := newCluster(t, 1)
	replica := c.Node(0)
	replica.SetError(readOnly, "SET", "ZADD")
	time.AfterFunc(time.Second, func() {
		replica.Set(job, "another holder", time.Minute)
		replica.Set(job+"/1", "another holder", time.Minute)
	})
	return coldLocker(t, c, opts...), replica
}

func TestTheHoldersOfAReplicaDoNotHideAWrongAddress(t *testing.T) {
	for caller, call := range patientCallers {
		t.Run(caller, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				l, _ := replicaWithHolders(t)
				errs := make(chan error, 3)
				for range cap(errs) { // Some wait in the local queue.
					go func() { errs <- call(t.Context(), l) }()
				}
				time.Sleep(6 * time.Second)
				require.Len(t, errs, cap(errs))
				for range cap(errs) {
					requireWrongAddress(t, <-errs, readOnly)
				}
			})
		})
	}
}

func TestAProbeThatFailsShowsNoMaster(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l, replica := replicaWithHolders(t)
		time.AfterFunc(2*time.Second, func() { replica.SetError("LOADING Redis is loading the dataset in memory", "SET") })
		_, err := l.DoOnce(t.Context(), job, time.Minute, noWork)
		require.ErrorIs(t, err, redlock.ErrNoQuorum)
	})
}

func TestTheHoldersOfAReplicaAreNotLoggedAsItsRecovery(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		var logged strings.Builder
		l, _ := replicaWithHolders(t, redlock.WithLogger(slog.New(slog.NewTextHandler(&logged, nil))))
		require.Error(t, l.Do(t.Context(), job, noWork))
		synctest.Wait()
		assert.Contains(t, logged.String(), "cannot vote")
		assert.NotContains(t, logged.String(), "votes again")
	})
}

func TestTheHoldersOfAPromotedReplicaCountAgain(t *testing.T) {
	for caller, call := range patientCallers {
		t.Run(caller, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				l, replica := replicaWithHolders(t)
				time.AfterFunc(3*time.Second, func() { replica.SetError("") })
				require.NoError(t, call(t.Context(), l), "a job is skipped, and the others outwait the holder")
				synctest.Wait()
				assert.NotRegexp(t, ":probe:", replica.Keys())
			})
		})
	}
}

// A replica sets no key, so the caller has no reason to doubt the run that it sees afterwards.
func TestAJobIsSkippedAsSoonAsAMasterShowsItsRun(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l, replica := replicaWithHolders(t)
		time.AfterFunc(3*time.Second, func() { replica.SetError("") })
		elapsed := took(func() {
			ran, err := l.DoOnce(t.Context(), job, time.Minute, noWork)
			require.NoError(t, err)
			assert.False(t, ran)
		})
		assert.Less(t, elapsed, 4*time.Second)
	})
}

func TestAJobWhoseMasterWasDemotedDoesNotSkipForAPassingKey(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		require.NoError(t, l.Do(t.Context(), "earlier", noWork))
		c.Node(0).SetError(readOnly, "SET")
		time.AfterFunc(time.Second, func() {
			c.Node(0).Set(job, "a rival's failed attempt", 2*time.Second)
			c.Node(0).SetError("")
		})
		ran, err := l.DoOnce(t.Context(), job, time.Minute, noWork)
		require.NoError(t, err)
		assert.True(t, ran)
	})
}

// Under the failover guard, a replica refuses each attempt, but still answers a survey of the permits.
func TestASemaphoreThatIsFullFromTheStartIsTakenAtAReplica(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		c.Node(0).Set(job+"/1", "another holder", time.Minute)
		c.Node(0).SetError(readOnly, "SET")
		_, err := semaphore.TryAcquire(t.Context(), coldLocker(t, c, redlock.WithFailoverGuard(30*time.Second)), job, 1)
		require.ErrorIs(t, err, redlock.ErrTaken)
	})
}

func TestATryReportsAWrongAddressAtOnce(t *testing.T) {
	withoutMaster(t, "a try", func(t *testing.T, l *redlock.Locker, _ *redlocktest.Node, reply string) {
		assert.Zero(t, took(func() {
			_, err := l.TryAcquire(t.Context(), job)
			requireWrongAddress(t, err, reply)
		}))
	})
}

func TestAStoppedCandidateReportsOnlyTheWrongAddress(t *testing.T) {
	withoutMaster(t, "a candidate", func(t *testing.T, l *redlock.Locker, _ *redlocktest.Node, reply string) {
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		err := leader.Run(ctx, l, job, noWork)
		requireWrongAddress(t, err, reply)
		assert.NotErrorIs(t, err, context.DeadlineExceeded)
	})
}

func requireWrongAddress(t *testing.T, err error, reply string) {
	t.Helper()
	require.ErrorIs(t, err, redlock.ErrNoQuorum)
	require.ErrorContains(t, err, reply)
	require.True(t, pool.Permanent(requireQuorumError(t, err).Nodes[0].Err), "permanent: %v", err)
}
