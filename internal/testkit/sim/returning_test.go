package sim_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

func TestAnOldMasterPausesWhenTheAddressLeadsBack(t *testing.T) {
	for name, meanwhile := range map[string]func(*sim.Store){
		"it has lost its replica":       func(*sim.Store) {},
		"it has a replica again by now": (*sim.Store).SyncReplica,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v := newService(t)
				holder, w := v.client(v.old)
				require.Zero(t, v.pauseOf(holder))

				v.pair.Promote(nil)
				w.lead(v.next)
				time.Sleep(2 * time.Second)
				k := v.hold(holder)

				v.old.Store(meanwhile)
				v.next.Stop()
				newcomer, _ := v.client(v.old)
				require.True(t, v.contend(newcomer, k, time.Minute))
			})
		})
	}
}

func TestTheDeathOfAReplicaPausesOnlyARareCallerAndOnlyOnce(t *testing.T) {
	for interval, want := range map[time.Duration]time.Duration{time.Second: 0, 9 * time.Second: 0, time.Minute: usualPause} {
		synctest.Test(t, func(t *testing.T) {
			v := newService(t)
			l, _ := v.client(v.old)
			require.Zero(t, v.pauseOf(l))
			time.Sleep(time.Minute)
			require.Zero(t, v.pauseOf(l), "silence alone")

			v.old.Store((*sim.Store).LoseReplica)
			var paused time.Duration
			for range 20 {
				time.Sleep(interval)
				paused += v.pauseOf(l)
			}
			assert.Equal(t, want, paused, interval)
		})
	}
}

// The clients call in step, so that each would always reach the same server if it dialled only for its proofs.
func TestAnAddressThatTakesTurnsGrantsNothing(t *testing.T) {
	for _, servers := range []int{2, 3} {
		for _, clients := range []int{1, servers, 8} {
			t.Run(fmt.Sprintf("%d servers, %d clients", servers, clients), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					cluster := sim.NewCluster(servers, 1)
					cluster.SetSteady()
					t.Cleanup(func() { time.Sleep(time.Minute) })
					var turn atomic.Int64
					next := func() *sim.Node { return cluster.Node(int(turn.Add(1)) % servers) }

					var callers sync.WaitGroup
					for client := range clients {
						l := lockerVia(t, client, next)
						callers.Go(func() {
							var errs []error
							for range 240 {
								_, err := l.TryAcquire(t.Context(), siteLock)
								errs = append(errs, err)
								time.Sleep(250 * time.Millisecond)
							}
							assert.NotContains(t, errs, nil, "a lock was granted")
							assert.Contains(t, fmt.Sprint(errs), "several running masters in turn")
						})
						time.Sleep(20 * time.Millisecond)
					}
					callers.Wait()
				})
			})
		}
	}
}

// Each old master is still running as one when the client leaves it, as after a failover by Sentinels.
func TestAFailoverAndBackIsNoTakingOfTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newService(t)
		l, w := v.client(v.old)
		require.Zero(t, v.pauseOf(l))

		for range 3 {
			v.pair.Promote(nil)
			w.lead(v.pair.Master())
			time.Sleep(2 * time.Second)
			require.Equal(t, promotedPause, v.pauseOf(l))
		}
	})
}

// The slow client keeps the old master busy for so long that it sees no silence.
func TestAHolderThatReturnsPausesTheOldMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ttl := redlock.WithTTL(27 * time.Second)
		v := newService(t)
		holder, holders := v.client(v.old, ttl)
		slow, _ := v.client(v.old, ttl)
		k := v.hold(holder, redlock.WithAutoRenew(false))

		v.pair.Promote(nil)
		holders.lead(v.next)
		time.Sleep(1100 * time.Millisecond)
		require.NoError(t, k.Renew(t.Context()))
		v.contend(slow, k, 19*time.Second)
		require.NoError(t, k.Renew(t.Context()))
		time.Sleep(7 * time.Second) // The old master's copy of the key expires.

		holders.lead(v.old)
		v.next.Stop()
		time.Sleep(time.Second)
		_, err := slow.TryAcquire(t.Context(), "any other name")
		require.ErrorIs(t, err, pool.ErrRestarted)
		require.True(t, v.contend(slow, k, time.Minute))
	})
}

func TestABackupPausesNoServerWithoutReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newService(t)
		v.old.Store((*sim.Store).LoseReplica)
		l, _ := v.client(v.old)
		require.Zero(t, v.pauseOf(l))

		v.old.Store(func(s *sim.Store) {
			s.SyncReplica()
			s.LoseReplica()
		})
		time.Sleep(time.Minute)
		require.Zero(t, v.pauseOf(l))
	})
}

// A proxy that has just started may give connections to the replica until its first health check.
func TestAGlimpseOfTheReplicaPausesNoMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newService(t)
		v.next.Store((*sim.Store).Demote)
		l, w := v.client(v.old)
		k := v.hold(l)

		for _, server := range []*sim.Node{v.next, v.old} {
			from := w.node()
			w.lead(server)
			from.Cut()
			time.Sleep(time.Second)
		}
		require.Zero(t, v.pauseOf(l))
		require.NoError(t, k.Err())
	})
}
