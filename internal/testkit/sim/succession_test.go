package sim_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/decide/outage"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

func TestOnlyAPromotionPausesLonger(t *testing.T) {
	for name, test := range map[string]struct {
		options []redlock.Option
		want    time.Duration
	}{
		"no option":         {nil, promotedPause},
		"an explicit guard": {[]redlock.Option{redlock.WithRestartGuard(10 * time.Second)}, promotedPause},
		"a quick address":   {[]redlock.Option{redlock.WithFailoverDelay(2 * time.Second)}, usualPause},
	} {
		synctest.Test(t, func(t *testing.T) {
			v := newService(t)
			l, w := v.client(v.old, test.options...)
			v.old.Store((*sim.Store).Flush)
			assert.Equal(t, usualPause, v.pauseOf(l), "%s: a master that was never promoted", name)

			v.pair.Promote(nil)
			w.lead(v.next)
			time.Sleep(2 * time.Second)
			assert.Equal(t, test.want, v.pauseOf(l), name)

			time.Sleep(30 * time.Second)
			v.next.Store((*sim.Store).Flush)
			assert.Equal(t, usualPause, v.pauseOf(l), "%s: a flush long afterwards", name)
		})
	}
}

func TestAJobWaitsThroughThePauseOfAPromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newService(t)
		v.pair.Promote(nil)
		v.next.SetUptime(time.Hour)
		l, _ := v.client(v.next)

		ran, err := l.DoOnce(t.Context(), "job", 10*time.Second, func(context.Context, *redlock.Lock) error { return nil })
		require.NoError(t, err)
		require.True(t, ran)
	})
}

func TestAHolderThatStaysOnTheOldMasterIsNotJoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newService(t)
		holder, w := v.client(v.old)
		rival, _ := v.client(v.next)
		v.pair.Lag()
		k := v.hold(holder)

		v.pair.Promote(nil)
		time.AfterFunc(20*time.Second, func() { w.lead(v.next) })
		require.True(t, v.contend(rival, k, time.Minute))
	})
}

func TestALockGoesOnToAPromotedServerOnlyWithHeadroom(t *testing.T) {
	for ttl, survives := range map[time.Duration]bool{10 * time.Second: false, 30 * time.Second: false, time.Minute: true} {
		for _, replicated := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				v := newService(t)
				holder, holders := v.client(v.old, redlock.WithTTL(ttl))
				rival, rivals := v.client(v.old, redlock.WithTTL(ttl))
				if !replicated {
					v.pair.Lag()
				}
				k := v.hold(holder)

				v.pair.Promote(nil)
				holders.lead(v.next)
				time.AfterFunc(ttl/3+20*time.Second, func() { rivals.lead(v.next) }) // The holder connects at its renewal.
				v.contend(rival, k, time.Minute+ttl/3)
				if survives {
					require.NoError(t, k.Err(), ttl)
				} else {
					require.ErrorContains(t, k.Err(), "too little time left", ttl)
				}
			})
		}
	}
}

func TestAHeldLockSurvivesTheFailoverThatIsPromisedForItsTTL(t *testing.T) {
	const ttl = 90 * time.Second
	for name, fail := range map[string]func(*sim.Node){"a crash": (*sim.Node).Stop, "a hang": (*sim.Node).Hang} {
		for age := time.Second; age < ttl/3+5*time.Second; age += 2 * time.Second {
			synctest.Test(t, func(t *testing.T) {
				v := newService(t)
				l, w := v.client(v.old, redlock.WithTTL(ttl))
				k := v.hold(l)
				time.Sleep(age)

				fail(v.old)
				time.Sleep(outage.SurvivedPromotion(ttl))
				v.pair.Promote(nil)
				w.lead(v.next)
				time.Sleep(ttl)
				assert.NoError(t, k.Err(), "%s after %v", name, age)
			})
		}
	}
}

func TestAPlannedFailoverKeepsShortLocks(t *testing.T) {
	for _, addressTakes := range []time.Duration{0, 4 * time.Second} {
		for _, options := range [][]redlock.LockOption{nil, asReader} {
			synctest.Test(t, func(t *testing.T) {
				v := newService(t)
				l, w := v.client(v.old)
				k := v.hold(l, options...)

				v.pair.Promote(nil)
				v.old.Store((*sim.Store).Demote)
				time.Sleep(addressTakes)
				w.lead(v.next)
				time.Sleep(30 * time.Second)
				require.NoError(t, k.Err(), addressTakes)
			})
		}
	}
}

// Each call comes within a second of the last proof, so only the script can tell that the server has changed.
func TestAProxyThatKeepsConnectionsHidesNoPromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newService(t)
		holder, _ := v.client(v.old)
		rival, _ := v.client(v.old)
		k := v.hold(holder, redlock.WithAutoRenew(false))
		require.Zero(t, v.pauseOf(rival))

		v.old.Store((*sim.Store).BecomeSuccessor)
		time.Sleep(100 * time.Millisecond)
		require.ErrorContains(t, k.Renew(t.Context()), "too little time left")
	})

	synctest.Test(t, func(t *testing.T) {
		v := newService(t)
		rival, _ := v.client(v.old)
		require.Zero(t, v.pauseOf(rival))

		v.old.Store(func(s *sim.Store) {
			s.BecomeSuccessor()
			s.BeginPause(20 * time.Second) // Other clients have reached the successor so long ago.
		})
		_, err := rival.TryAcquire(t.Context(), siteLock)
		require.ErrorContains(t, err, "pauses new locks")
	})
}

func TestResumeNeedsHeadroomOnAPromotedServer(t *testing.T) {
	for ttl, resumes := range map[time.Duration]bool{20 * time.Second: false, 40 * time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			v := newService(t)
			holder, _ := v.client(v.old, redlock.WithTTL(ttl))
			heir, _ := v.client(v.next, redlock.WithTTL(ttl))
			k := v.hold(holder, redlock.WithAutoRenew(false))

			v.pair.Promote(nil)
			_, err := heir.Resume(t.Context(), k.Names(), k.Token())
			require.Equal(t, resumes, err == nil, "%v: %v", ttl, err)
		})
	}
}

func TestOnlyOnASingleNodeDoesAnUnrenewedLockEndOnTime(t *testing.T) {
	const ttl, linger = 7 * time.Second, 4375 * time.Millisecond
	for _, test := range []struct {
		nodes     int
		autoRenew bool
		delay     time.Duration
		want      time.Duration
	}{{1, false, 0, ttl}, {1, true, 0, ttl + linger}, {3, false, 0, ttl + linger}, {1, false, 6 * time.Second, ttl + linger + 5*time.Second}} {
		for _, shared := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				cluster := sim.NewCluster(test.nodes, 1)
				cluster.SetSteady()
				cluster.Prepare()
				l, err := newLocker(cluster.Addrs(), redlock.WithFailoverGuard(ttl), redlock.WithFailoverDelay(test.delay), redlock.WithDialer(cluster.Dialer(0)))
				require.NoError(t, err)
				defer time.Sleep(time.Second)
				defer func() { _ = l.Close() }()

				k, err := l.Acquire(t.Context(), siteLock, redlock.WithAutoRenew(test.autoRenew), redlock.WithShared(shared))
				require.NoError(t, err)
				time.Sleep(ttl * 3 / 5) // The key then has less left than others linger.
				require.NoError(t, k.Renew(t.Context()))
				time.Sleep(10 * time.Millisecond)

				cluster.Node(0).Store(func(s *sim.Store) {
					_, left, _ := s.Get(siteLock)
					assert.InDelta(t, test.want, left, float64(50*time.Millisecond), fmt.Sprint(test, shared))
				})
			})
		}
	}
}

// The address switches within 2 s. The holder renews as late as it can, and the rival stays for as long as it may.
func TestALockThatEndsOnTimeNeedsHeadroomOnAnyNewServer(t *testing.T) {
	for left, goesOn := range map[time.Duration]bool{time.Second: false, 3500 * time.Millisecond: true} {
		synctest.Test(t, func(t *testing.T) {
			quick := redlock.WithFailoverDelay(2 * time.Second)
			v := newService(t)
			holder, holders := v.client(v.old, quick)
			rival, rivals := v.client(v.old, quick)
			k := v.hold(holder, redlock.WithTTL(5*time.Second))
			time.Sleep(k.Validity() - left)

			v.pair.Promote(nil)
			holders.lead(v.next)
			v.old.Cut()
			time.AfterFunc(2*time.Second, func() { rivals.lead(v.next) })
			time.Sleep(100 * time.Millisecond)
			err := k.Renew(t.Context())
			require.Equal(t, goesOn, err == nil, "%v: %v", left, err)
			v.contend(rival, k, 10*time.Second)
		})
	}
}
