package ruletest_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/token"
	"github.com/redquorum/go-redlock/redlock"
)

// What happens, and which alerts it sets off: these and no others.
var scenarios = []struct {
	name  string
	nodes int
	act   func(*scene)
	want  []string
}{
	{
		"all is well", 5,
		func(s *scene) { s.work(15 * time.Minute) }, nil,
	},
	{
		"nodes are restarted one after another, a minute each", 3,
		func(s *scene) {
			for i := range 3 {
				s.work(2 * time.Minute)
				s.cluster.Node(i).Stop()
				s.work(time.Minute)
				require.NoError(s, s.cluster.Node(i).Restart())
			}
			s.work(5 * time.Minute)
		}, nil,
	},
	{
		"two of three nodes are down for seven seconds", 3,
		func(s *scene) {
			together(
				func() { s.hold("short", 2*time.Second, 7*time.Minute) },
				func() {
					time.Sleep(3 * time.Minute)
					for i := range 2 {
						s.cluster.Node(i).Stop()
					}
					time.Sleep(7 * time.Second)
					for i := range 2 {
						require.NoError(s, s.cluster.Node(i).Restart())
					}
				},
			)
		}, nil,
	},
	{
		"the failover guard pauses for five minutes", 1,
		func(s *scene) { s.tryUnderGuard(4 * time.Minute) }, nil,
	},
	{
		"the failover guard pauses for more than an hour", 1,
		func(s *scene) { s.tryUnderGuard(time.Hour) },
		[]string{"RedlockNoQuorum"},
	},
	{
		"the memory is full for single calls of a quiet process", 1,
		func(s *scene) {
			for range 3 {
				s.callFullServer(1, 10*time.Minute)
				s.cluster.Node(0).SetError("")
			}
		}, nil,
	},
	{
		"the memory stays full for a process that locks every four minutes", 1,
		func(s *scene) { s.callFullServer(2, 4*time.Minute) },
		[]string{"RedlockNoQuorum", "RedlockNodeErrors"},
	},
	{
		"the memory stays full for a process that locks every two hours", 1,
		func(s *scene) { s.callFullServer(2, 2*time.Hour) },
		[]string{"RedlockNoQuorum"},
	},
	{
		"a single node", 1,
		func(s *scene) { s.work(5 * time.Minute) }, nil,
	},
	{
		"one of three nodes is down for half an hour", 3,
		func(s *scene) {
			s.work(time.Minute)
			s.cluster.Node(2).Stop()
			s.idle(30 * time.Minute)
		},
		[]string{"RedlockNodeDown"},
	},
	{
		"one of three nodes is down for more than an hour", 3,
		func(s *scene) {
			s.work(time.Minute)
			s.cluster.Node(2).Stop()
			s.idle(65 * time.Minute)
		},
		[]string{"RedlockNodeDown", "RedlockQuorumMarginZero"},
	},
	{
		"one of two processes cannot reach one of three nodes", 3,
		func(s *scene) {
			cutOff := &scene{T: s.T, locker: s.join(func(ctx context.Context, network, addr string) (net.Conn, error) {
				if addr == s.cluster.Addrs()[0] {
					return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.EHOSTUNREACH}
				}
				return s.cluster.Dial(ctx, network, addr)
			})}
			together(func() { s.idle(65 * time.Minute) }, func() { cutOff.idle(65 * time.Minute) })
		},
		[]string{"RedlockNodeDown"},
	},
	{
		"four processes lose a node for half a minute, one after another", 3,
		func(s *scene) {
			began := time.Now()
			for i := range 4 {
				s.joinFigures(func() (up, margin float64) {
					if int(time.Since(began)/(30*time.Second))%4 == i {
						return 0, 0
					}
					return 1, 1
				})
			}
			time.Sleep(10 * time.Minute)
		}, nil,
	},
	{
		"a node with a full disk is restarted at each write", 3,
		func(s *scene) {
			began := time.Now()
			s.joinFigures(func() (up, margin float64) {
				up = float64(int(time.Since(began)/(15*time.Second)) % 2)
				return up, up
			})
			time.Sleep(30 * time.Minute)
		},
		[]string{"RedlockNodeDown"},
	},
	{
		"one of four processes has not noticed yet that a node is down", 3,
		func(s *scene) {
			for i := range 4 {
				s.joinFigures(func() (up, margin float64) { return 1, float64(i / 3) })
			}
			time.Sleep(65 * time.Minute)
		},
		[]string{"RedlockQuorumMarginZero"},
	},
	{
		"one of two processes has no network", 3,
		func(s *scene) {
			s.joinFigures(func() (up, margin float64) { return 1, 1 })
			s.joinFigures(func() (up, margin float64) { return 0, -2 })
			time.Sleep(65 * time.Minute)
		},
		[]string{"RedlockNodeDown"},
	},
	{
		"one of five nodes is down", 5,
		func(s *scene) {
			s.work(time.Minute)
			s.cluster.Node(3).Stop()
			s.work(4 * time.Minute)
		},
		[]string{"RedlockNodeDown"},
	},
	{
		"two of five nodes hang", 5,
		func(s *scene) {
			s.work(time.Minute)
			s.cluster.Node(3).Hang()
			s.cluster.Node(4).Hang()
			s.work(4 * time.Minute)
		},
		[]string{"RedlockNodeDown"},
	},
	{
		"three of five nodes are down while a lock is held", 5,
		func(s *scene) {
			together(
				func() { s.work(7 * time.Minute) },
				func() {
					time.Sleep(100 * time.Second)
					for i := range 3 {
						s.cluster.Node(i).Stop()
					}
				},
			)
		},
		[]string{"RedlockLocksExpired", "RedlockNoQuorum", "RedlockNodeDown", "RedlockRenewalsFailing"},
	},
	{
		"one of three nodes has become a replica", 3,
		func(s *scene) {
			s.work(time.Minute)
			s.cluster.Node(0).SetDelay(time.Millisecond)
			s.cluster.Node(1).SetDelay(time.Millisecond)
			s.cluster.Node(2).SetError("READONLY You can't write against a read only replica.", "SET", "DEL", "PEXPIRE")
			s.work(8 * time.Minute)
		},
		[]string{"RedlockNodeErrors"},
	},
	{
		"the exporter sees a node that evicts keys, a holder with other nodes, and a wrong TTL", 3,
		func(s *scene) {
			s.joinExporter()
			s.work(8 * time.Minute)
		},
		[]string{"RedlockListsDiffer", "RedlockNodeUnfit", "RedlockSettingRefused"},
	},
	{
		"a process with one node holds a lock", 3,
		func(s *scene) {
			s.cluster.Node(0).Set("job", token.New("web1", 1), time.Hour)
			s.cluster.Node(1).SetDelay(time.Millisecond)
			s.cluster.Node(2).SetDelay(time.Millisecond)
			locker := s.join(s.cluster.Dial)
			time.Sleep(time.Minute)
			require.NoError(s, locker.Do(s.Context(), "job", func(context.Context, *redlock.Lock) error { return nil }))
			time.Sleep(time.Minute)
		},
		[]string{"RedlockListsDiffer"},
	},
	{
		"somebody deletes locks that are held", 3,
		func(s *scene) {
			together(
				func() { s.work(6 * time.Minute) },
				func() {
					time.Sleep(2*time.Minute + 40*time.Second)
					for i := range 3 {
						s.cluster.Node(i).Delete("long")
					}
				},
			)
		},
		[]string{"RedlockLocksForgotten"},
	},
	{
		"work takes almost as long as the TTL", 3,
		func(s *scene) { s.hold("slow", 8350*time.Millisecond, 15*time.Minute) },
		[]string{"RedlockValidityLow"},
	},
	{
		"work takes longer than the TTL", 3,
		func(s *scene) { s.hold("slow", 11*time.Second, 15*time.Minute) },
		[]string{"RedlockLocksExpired"},
	},
	{
		"many releases cannot reach a node", 3,
		func(s *scene) {
			var held []*redlock.Lock
			for i := range 150 {
				lock, err := s.locker.TryAcquire(s.Context(), fmt.Sprint(i), redlock.WithTTL(time.Hour))
				require.NoError(s, err)
				held = append(held, lock)
			}
			synctest.Wait() // until the last node has voted, too
			s.cluster.Node(0).Stop()
			for _, lock := range held {
				require.NoError(s, lock.Release(s.Context()))
			}
			s.work(13 * time.Minute)
		},
		[]string{"RedlockCleanupsPiling", "RedlockNodeDown"},
	},
	{
		"many want one lock that is held for long", 3,
		func(s *scene) {
			hold := func() { s.hold("popular", 7*time.Second, 22*time.Minute) }
			together(hold, hold, hold, hold)
		},
		[]string{"RedlockWaitsLong"},
	},
}

func TestTheAlertsFireOnWhatTheyAreForAndOnNothingElse(t *testing.T) {
	for _, scenario := range scenarios {
		t.Run(scenario.name, func(t *testing.T) {
			fired := firing(t, play(t, scenario.nodes, scenario.act))
			assert.Equal(t, scenario.want, slices.Sorted(maps.Keys(fired)), "%v", fired)
		})
	}
}

// Users feel these, or will after one more failure of a state that lasts. A
// warning can wait for the morning.
func TestOnlyWhatUsersFeelWakesSomebody(t *testing.T) {
	wakes := []string{"RedlockQuorumMarginZero", "RedlockNoQuorum", "RedlockLocksForgotten", "RedlockListsDiffer"}
	for _, rule := range alerts(t) {
		assert.Equal(t, slices.Contains(wakes, rule.Alert), rule.Labels["severity"] == "critical", rule.Alert)
	}
}

func TestTheAlertOfANodeSaysHowManyMoreMayFail(t *testing.T) {
	for nodes, want := range map[int]string{3: "no other node may fail", 5: "1 more may fail"} {
		seen := play(t, nodes, func(s *scene) {
			s.work(time.Minute)
			s.cluster.Node(0).Stop()
			s.work(3 * time.Minute)
		})
		rule := alerts(t)[0]
		require.Equal(t, "RedlockNodeDown", rule.Alert)
		found := seen.evaluate(t, newEngine(t), rule.Expr)
		require.Len(t, found, 1)
		last := found[0].Floats[len(found[0].Floats)-1]
		assert.Contains(t, expand(t, rule.Annotations["description"], found[0].Metric, last.F), want)
	}
}

func TestEveryAlertHasAScenario(t *testing.T) {
	tried := make(map[string]bool)
	for _, scenario := range scenarios {
		for _, alert := range scenario.want {
			tried[alert] = true
		}
	}
	for _, rule := range alerts(t) {
		assert.True(t, tried[rule.Alert], rule.Alert)
	}
}
