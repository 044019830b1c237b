package redlock_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

// These tests write each stored format as the commit that introduced it did, and see that it is still
// read. Their keys and values are literals, so that a change of the code cannot change them too.
//
//	1  f915caf  locks and fencing counters
//	2  866e4ad  queues
//	3  0fb7863  readers, permits and the guard's marker
//	4  2341c65  escaped side keys
//	5  338c76c  the guard's term, and marks in tokens
//	6  071b2e1  queues at every node
//	7  1fd3824  evictions, and guards on each cluster master
//	8           the date of a run, and the tombstone of a break

const (
	storedToken   = "3q2-7wAAAAAAAAAAAAAAAA.ann" // It has neither a checksum nor a mark.
	readersMarker = "shared-lock-of-redlock.readers"
)

// storedData is some nodes with the data of an earlier process, and a Locker that meets it.
type storedData struct {
	*redlocktest.Cluster
	t      *testing.T
	locker *redlock.Locker
}

func onStoredData(t *testing.T, nodes int, test func(t *testing.T, s storedData)) {
	t.Helper()
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, nodes)
		test(t, storedData{c, t, newLocker(t, c)})
	})
}

func (s storedData) set(key, value string, ttl time.Duration) {
	each(s.Cluster, upTo(s.Len()), func(n *redlocktest.Node) { n.Set(key, value, ttl) })
}

// addReader stores a reader that has a minute left. The list expires when its member "end" says.
func (s storedData) addReader(list string) {
	for node := range s.Len() {
		_, err := ask(s.t, s.Cluster, node, "ZADD", list, 60_000, storedToken, 120_000, "end")
		require.NoError(s.t, err)
		_, err = ask(s.t, s.Cluster, node, "PEXPIRE", list, 120_000)
		require.NoError(s.t, err)
	}
}

// addWaiter puts a waiter with the number 7 first into a queue at one node. It returns a function that
// waits for the message which wakes that waiter.
func (s storedData) addWaiter(node int, queue, process string) (woken func() string) {
	conn, err := s.Dial(s.t.Context(), "tcp", s.Node(node).Addr())
	require.NoError(s.t, err)
	sub := redis.PubSubConn{Conn: redis.NewConn(conn, time.Second, 0)}
	s.t.Cleanup(func() { _ = sub.Close() }) // A read that has timed out has closed it.
	require.NoError(s.t, sub.Subscribe("redlock:call:"+process))
	require.IsType(s.t, redis.Subscription{}, sub.Receive())

	_, err = ask(s.t, s.Cluster, node, "ZADD", queue, 1, process+" 7 50")
	require.NoError(s.t, err)

	return func() string {
		got := sub.Receive()
		require.IsType(s.t, redis.Message{}, got, "%v", got)
		return string(got.(redis.Message).Data)
	}
}

// requireReadUntilAMinute checks that a reader of ours can join the stored one, and that its release
// leaves the lock to that reader.
func (s storedData) requireReadUntilAMinute(name string) {
	released(s.t, acquired(s.t, s.locker, name, redlock.WithShared(true)))
	time.Sleep(time.Minute - time.Second)
	_, err := s.locker.TryAcquire(s.t.Context(), name)
	require.ErrorIs(s.t, err, redlock.ErrTaken)

	time.Sleep(2 * time.Second)
	acquired(s.t, s.locker, name)
}

// storeMarker gives the only node the failover guard's marker, with a pause that began so long ago.
// It returns the server's replication id.
func (s storedData) storeMarker(ago time.Duration) string {
	info, err := redis.String(ask(s.t, s.Cluster, 0, "INFO", "replication"))
	require.NoError(s.t, err)
	_, id, _ := strings.Cut(info, "master_replid:")
	id = id[:40]
	s.set("redlock:guard:", fmt.Sprint(id, " ", time.Now().Add(-ago).UnixMilli()), 0)
	return id
}

func TestALockOfFormat1ExcludesAndCanBeResumed(t *testing.T) {
	onStoredData(t, 3, func(t *testing.T, s storedData) {
		s.set(job, storedToken, time.Minute)
		_, err := s.locker.TryAcquire(t.Context(), job)
		require.ErrorIs(t, err, redlock.ErrTaken)
		require.ErrorContains(t, err, "held by ann")

		k, err := s.locker.Resume(t.Context(), []string{job}, storedToken)
		require.NoError(t, err)
		released(t, k)
		require.Empty(t, s.Holders(job))
	})
}

func TestAFencingCounterOfFormat1GoesOn(t *testing.T) {
	onStoredData(t, 3, func(t *testing.T, s storedData) {
		s.set("redlock:fence:job", "4503599627370496", time.Hour) // It is far ahead of the clock.
		require.Equal(t, uint64(4503599627370497), acquired(t, s.locker, job, redlock.WithFencing(true)).FencingToken())
	})
}

func TestAWaiterOfFormat2IsWokenAtItsOnlyNode(t *testing.T) {
	onStoredData(t, 3, func(t *testing.T, s storedData) {
		k := acquired(t, s.locker, job)
		woken := s.addWaiter(1, "redlock:queue:job", "PROCESS")
		released(t, k)
		require.Equal(t, "7", woken())
	})
}

func TestAReaderOfFormat3KeepsItsLock(t *testing.T) {
	onStoredData(t, 3, func(_ *testing.T, s storedData) {
		s.set(job, readersMarker, time.Minute)
		s.addReader("redlock:readers:job")
		s.requireReadUntilAMinute(job)
	})
}

func TestAWaitingWriterOfFormat3KeepsReadersOut(t *testing.T) {
	onStoredData(t, 1, func(t *testing.T, s storedData) {
		acquired(t, s.locker, job, redlock.WithShared(true))
		_, err := ask(t, s.Cluster, 0, "ZADD", "redlock:writers:job", time.Now().Add(time.Second).UnixMilli(), "PROCESS")
		require.NoError(t, err)
		_, err = ask(t, s.Cluster, 0, "PEXPIRE", "redlock:writers:job", 1000)
		require.NoError(t, err)

		_, err = newLocker(t, s.Cluster).TryAcquire(t.Context(), job, redlock.WithShared(true))
		require.ErrorIs(t, err, redlock.ErrTaken)
	})
}

func TestAPermitOfFormat3CountsAndItsWaiterGetsTheNext(t *testing.T) {
	onStoredData(t, 1, func(t *testing.T, s storedData) {
		s.set("job/1", storedToken, time.Minute)
		permit, err := semaphore.TryAcquire(t.Context(), s.locker, job, 2)
		require.NoError(t, err)
		_, err = semaphore.TryAcquire(t.Context(), newLocker(t, s.Cluster), job, 2)
		require.ErrorIs(t, err, redlock.ErrTaken)

		woken := s.addWaiter(0, "redlock:queue:job/1..2", "PROCESS")
		released(t, permit)
		require.Equal(t, "7 2", woken())
	})
}

func TestThePauseOfAMarkerOfFormat3GoesOn(t *testing.T) {
	onStoredData(t, 1, func(t *testing.T, s storedData) {
		s.storeMarker(time.Minute)
		_, err := coldLocker(t, s.Cluster, redlock.WithFailoverGuard(time.Hour)).TryAcquire(t.Context(), job)

		var refusal *redlock.QuorumError
		require.ErrorAs(t, err, &refusal)
		require.Equal(t, 59*time.Minute+8*time.Second, refusal.Pause.Round(time.Second))
	})
}

func TestAReaderWithTheEscapedSideKeysOfFormat4KeepsItsLock(t *testing.T) {
	onStoredData(t, 3, func(t *testing.T, s storedData) {
		const name, list = "doc{8056}", "redlock:readers:doc{8056}~redlock:lock:9"
		s.set(name, readersMarker+" apart 999999999999", time.Minute)
		s.addReader(list)

		// This marker alone would keep writers out, so see that the list is ours, too.
		ours := acquired(t, s.locker, name, redlock.WithShared(true))
		readers, err := redis.Strings(ask(t, s.Cluster, 0, "ZRANGE", list, 0, -1))
		require.NoError(t, err)
		require.Subset(t, readers, []string{storedToken, ours.Token()})

		released(t, ours)
		s.requireReadUntilAMinute(name)
	})
}

func TestATermOfFormat5BeginsNoFurtherPause(t *testing.T) {
	for stored, term := range map[string]scripts.Term{"3": {Epoch: 3}, "3 4f2a": {Epoch: 3, RunID: "4f2a"}} {
		t.Run(stored, func(t *testing.T) {
			onStoredData(t, 1, func(t *testing.T, s storedData) {
				id := s.storeMarker(time.Hour)
				s.set("redlock:called:~redlock:term", stored, 0)

				guard := scripts.Guard{Pause: time.Minute}
				check := guard.InTerm(guard.Check(), term)
				reply, err := ask(t, s.Cluster, 0, "EVAL", append([]any{check.Script.Source}, check.Args...)...)
				require.NoError(t, err)
				state, err := scripts.ParseGuard(reply)
				require.NoError(t, err)
				require.Equal(t, scripts.GuardState{ID: id}, state)
			})
		})
	}
}

// The character before the dot says that the runner had three nodes. A token without a checksum could be
// other data, so the caller is told that the job may not have run.
func TestARunOfFormat5KeepsTheJobFromRunningAgain(t *testing.T) {
	for value, want := range map[string]error{"3q2-7wAAAAAAAAAA3Fh0Uj.ann": nil, "3q2-7wAAAAAAAAAAAAAAAD.ann": redlock.ErrNoQuorum} {
		t.Run(value, func(t *testing.T) {
			onStoredData(t, 3, func(t *testing.T, s storedData) {
				s.set(job, value, time.Minute)
				ran, err := s.locker.DoOnce(t.Context(), job, time.Minute, noWork)
				require.ErrorIs(t, err, want)
				require.False(t, ran)
			})
		})
	}
}

func TestTheDateOfARunAndTheTombstoneOfABreakKeepTheirForm(t *testing.T) {
	onStoredData(t, 3, func(t *testing.T, s storedData) {
		s.set(job, "3q2-7wAAAAAAAAAA2GJ2-z.ann~redlock:946684800000", time.Minute)
		s.set("other", "redlock-break-is-going.redlock break", time.Minute)
		for name, owner := range map[string]string{job: "ann", "other": "redlock break"} {
			_, err := s.locker.TryAcquire(t.Context(), name)
			require.Equal(t, owner, requireQuorumError(t, err).Owner)

			ran, err := s.locker.DoOnce(t.Context(), name, time.Minute, noWork)
			require.NoError(t, err)
			require.False(t, ran)
		}
	})
}

func TestAWaiterOfFormat6IsWokenAtEveryNode(t *testing.T) {
	onStoredData(t, 3, func(t *testing.T, s storedData) {
		k := held(t, s.Cluster)
		got := wait(t.Context(), s.locker)
		time.Sleep(time.Second)
		var calls []func() string
		for node := range s.Len() {
			require.Regexp(t, `^\w+ \d+ \d+$`, queued(t, s.Cluster, node))
			calls = append(calls, s.addWaiter(node, "redlock:queue:job", "PROCESS+"))
		}

		since := release(t, k)
		for _, woken := range calls {
			require.Equal(t, "7", woken())
		}
		requireGrant(t, got, since, time.Second) // The stored waiter does not come.
	})
}
