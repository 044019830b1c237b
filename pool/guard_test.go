package pool_test

import (
	"fmt"
	"math"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// quarantine is how long the restart guard keeps a node from granting.
func quarantine(guard time.Duration) time.Duration { return guard + guard/4 }

func TestAnOldNodeGrantsAtOnceUnderTheRestartGuard(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := serve(t, &fake{info: func(int) string { return info("one", 14) }})
		r := f.rig(t, withRestartGuard(10*time.Second))
		r.mustCall(t, acquire("key", "token"))
		assert.Equal(t, pool.Identity{RunID: "one", Uptime: 14 * time.Second, Server: r.Stat().Identity.Server}, r.Stat().Identity)
	})
}

func TestARestartedNodeAbstainsFromGrantingOnly(t *testing.T) {
	const guard = 10 * time.Second
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node, r := embedded(t, withRestartGuard(guard))
		time.Sleep(quarantine(guard) + 2*time.Second)
		r.mustCall(t, acquire("key", "token"))
		require.NoError(t, node.Restart())
		restarted := r.clock.Elapsed()
		time.Sleep(100 * time.Millisecond) // the pool has looked while nobody listened
		for r.clock.Elapsed() < restarted+quarantine(guard) {
			result := r.call(t, acquire("other", "token"))
			require.ErrorIs(t, result.Err, pool.ErrRestarted)
			require.EqualValues(t, 1, r.mustCall(t, renew()))
			require.EqualValues(t, 0, r.mustCall(t, release("other")))
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(time.Second + 100*time.Millisecond)
		assert.EqualValues(t, 0, r.mustCall(t, acquire("other", "token")))
	})
}

// The ways in which a node that may have forgotten locks could slip through.
func TestTheRestartGuardHasNoHoles(t *testing.T) {
	const guard = 10 * time.Second
	grants := func(t *testing.T, r *rig) bool {
		t.Helper()
		result := r.call(t, acquire("key", "token"))
		if result.Err == nil {
			return true
		}
		require.ErrorIs(t, result.Err, pool.ErrRestarted)
		return false
	}
	reconnect := func(f *fake) {
		_ = f.conn().Close()
		time.Sleep(50 * time.Millisecond)
	}

	t.Run("uptime is rounded up, by two clocks that are cut off to seconds", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			// Started at 0.9 s, asked at 9.0 s: 9 − 0 = 9, but it ran 8.1 s.
			f := serve(t, &fake{info: func(int) string { return info("one", 9) }})
			r := f.rig(t, withRestartGuard(guard))
			assert.False(t, grants(t, r))
			time.Sleep(quarantine(guard) - 8101*time.Millisecond)
			assert.False(t, grants(t, r))
			time.Sleep(101 * time.Millisecond)
			assert.True(t, grants(t, r))
		})
	})

	t.Run("another server, old itself, takes over the address", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			f := serve(t, &fake{info: func(n int) string { return info(fmt.Sprint("server", min(n, 2)), 1_000_000) }})
			r := f.rig(t, withRestartGuard(guard))
			assert.True(t, grants(t, r), "the first is only known by its uptime")
			reconnect(f)
			assert.False(t, grants(t, r))
			time.Sleep(quarantine(guard) - time.Second)
			assert.False(t, grants(t, r))
			time.Sleep(time.Second)
			assert.True(t, grants(t, r))
		})
	})

	t.Run("the same, at a service that shows one run id for all servers", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			f := serve(t, &fake{info: func(int) string { return info(strings.Repeat("0", 40), 1_000_000) }})
			r := f.rig(t, withRestartGuard(guard))
			assert.True(t, grants(t, r))
			reconnect(f)
			assert.False(t, grants(t, r))
		})
	})

	t.Run("the connection is replaced during the quarantine", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			f := serve(t, &fake{info: func(n int) string {
				if n == 1 {
					return info("first", 1_000_000)
				}
				return info("second", 1_000_000)
			}})
			r := f.rig(t, withRestartGuard(guard))
			assert.True(t, grants(t, r))
			reconnect(f)
			assert.False(t, grants(t, r))
			reconnect(f)
			assert.False(t, grants(t, r), "the same server as a moment ago, in the same quarantine")
		})
	})

	t.Run("the node does not say who it is in between", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			f := serve(t, &fake{info: func(n int) string {
				switch n {
				case 1:
					return info("first", 1_000_000)
				case 2:
					return "-NOPERM no INFO today\r\n"
				}
				return info("second", 1_000_000)
			}})
			r := f.rig(t, withRestartGuard(guard))
			assert.True(t, grants(t, r))
			reconnect(f)
			r.mustCall(t, renew())
			reconnect(f)
			assert.False(t, grants(t, r))
		})
	})

	t.Run("an acquire that waits meets a node that restarted", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			f := serve(t, &fake{})
			f.info = func(n int) string {
				if n == 1 {
					return info("first", 1_000_000)
				}
				return info("second", 0)
			}
			f.handle = func(n int, conn net.Conn, _ []string) string {
				if n == 1 {
					_ = conn.Close()
				}
				return ":1\r\n"
			}
			r := f.rig(t, withRestartGuard(guard))
			b := newBox()
			ids := make([]int, 20)
			for i := range ids {
				ids[i] = r.send(b, acquire("key", "token"))
			}
			for _, id := range ids {
				assert.Error(t, b.await(t, id).Err)
			}
		})
	})
}

// As long as the clock never goes backwards, a later quarantine cannot end before an earlier one. But
// a program can supply its own clock, and a faulty one must not move a quarantine's end.
func TestAClockThatJumpsBackNeitherShortensNorBeginsAQuarantine(t *testing.T) {
	const guard, jump = 10 * time.Second, 5 * time.Second

	t.Run("a new server is reached during the jump", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			bent := harness.NewBentClock()
			time.Sleep(time.Minute)
			f := serve(t, &fake{info: func(n int) string { return info(fmt.Sprint("server", min(n, 2)), 0) }})
			r := f.rig(t, withRestartGuard(guard), withClock(bent))
			require.ErrorIs(t, r.call(t, acquire("key", "token")).Err, pool.ErrRestarted)

			bent.Sleep(-jump)
			require.NoError(t, f.conn().Close())
			time.Sleep(time.Second)
			require.Equal(t, "server2", r.Stat().Identity.RunID)
			bent.Sleep(jump)

			time.Sleep(quarantine(guard) - time.Second - time.Millisecond)
			require.ErrorIs(t, r.call(t, acquire("key", "token")).Err, pool.ErrRestarted)
			time.Sleep(time.Millisecond)
			r.mustCall(t, acquire("key", "token"))
		})
	})

	t.Run("the guard is off", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			bent := harness.NewBentClock()
			time.Sleep(time.Minute)
			r := serve(t, &fake{info: func(int) string { return info("one", 0) }}).rig(t, withClock(bent))
			r.mustCall(t, acquire("key", "token"))

			bent.Sleep(-jump)
			r.mustCall(t, acquire("key", "token"))
		})
	})
}

func TestTheRestartGuardNeedsInfoAndSaysSo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const denied = "NOPERM this user has no permissions to run the 'info' command"
		f := serve(t, &fake{info: func(int) string { return "-" + denied + "\r\n" }})
		r := f.rig(t, withRestartGuard(time.Second))
		result := r.call(t, acquire("key", "token"))
		require.ErrorContains(t, result.Err, "the guard cannot work")
		require.ErrorContains(t, result.Err, denied)
		assert.Equal(t, pool.Never, result.Sent)
		assert.True(t, pool.Permanent(result.Err))
		time.Sleep(time.Minute)
		require.Equal(t, result, r.call(t, acquire("key", "token")), "as clear as before")

		without := f.rig(t)
		without.mustCall(t, acquire("key", "token"))
		assert.ErrorContains(t, without.Stat().Identity.Err, denied)
	})
}

// One INFO that went wrong must not cost the node's vote for long.
func TestANodeThatDidNotSayWhoItIsIsAskedAgain(t *testing.T) {
	const guard = 10 * time.Second
	for name, answer := range map[string]string{
		"it was busy":          "-BUSY Redis is busy running a script\r\n",
		"it did not allow it":  "-NOPERM this user has no permissions to run the 'info' command\r\n",
		"it had no such thing": "$-1\r\n",
		"it lost a script":     "-NOSCRIPT of all things\r\n",
	} {
		for age, grants := range map[int]bool{0: false, 1_000_000: true} {
			t.Run(fmt.Sprintf("%s, and runs for %d s", name, age), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					f := serve(t, &fake{info: func(n int) string {
						if n == 1 {
							return answer
						}
						return info("one", age)
					}})
					r := f.rig(t, withRestartGuard(guard))
					require.Error(t, r.call(t, acquire("key", "token")).Err)
					time.Sleep(time.Second)
					assert.EqualValues(t, 2, f.dials.Load(), "it is not asked for more than it takes")
					if !grants {
						require.ErrorIs(t, r.call(t, acquire("key", "token")).Err, pool.ErrRestarted)
						time.Sleep(quarantine(guard))
					}
					r.mustCall(t, acquire("key", "token"))
				})
			})
		}
	}
}

// The clock of a node's machine was ahead when the server started, and has been
// set right since: for hours, perhaps, the uptime is negative.
func TestANodeWithANegativeUptimeGrantsWhenTheGuardIsOver(t *testing.T) {
	const guard = 10 * time.Second
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := serve(t, &fake{info: func(int) string { return info("one", -7200) }})
		r := f.rig(t, withRestartGuard(guard))
		require.ErrorIs(t, r.call(t, acquire("key", "token")).Err, pool.ErrRestarted)
		time.Sleep(quarantine(guard) - time.Millisecond)
		require.ErrorIs(t, r.call(t, acquire("key", "token")).Err, pool.ErrRestarted)
		time.Sleep(time.Millisecond)
		r.mustCall(t, acquire("key", "token"))
		_ = f.conn().Close() // and a new connection shows that it is the same server
		time.Sleep(50 * time.Millisecond)
		r.mustCall(t, acquire("key", "token"))
	})
}

// Two calls that are refused at once each learn their own reason.
func TestRefusedCallsLearnTheirOwnReason(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := serve(t, &fake{info: func(int) string { return info("one", 0) }})
		r := f.rig(t, withRestartGuard(time.Minute))
		unwanted, wanted := newBox(), newBox()
		first := r.send(unwanted, acquire("key", "token"))
		second := r.send(wanted, acquire("key", "token"))
		unwanted.unwanted.Store(true)
		require.ErrorIs(t, unwanted.await(t, first).Err, pool.ErrUnwanted)
		assert.ErrorIs(t, wanted.await(t, second).Err, pool.ErrRestarted)
	})
}

// A proxy keeps the connection while its server restarts.
func TestTheRestartGuardChecksTheServerAfterNOSCRIPT(t *testing.T) {
	t.Parallel()
	for server, want := range map[string]error{"one": nil, "two": pool.ErrRestarted} {
		synctest.Test(t, func(t *testing.T) {
			f := serve(t, &fake{
				info: func(n int) string { return info([]string{"one", server}[min(n-1, 1)], 1_000_000) },
				handle: func(_ int, _ net.Conn, args []string) string {
					if args[0] == "EVALSHA" {
						return "-NOSCRIPT\r\n"
					}
					return ":0\r\n"
				},
			})
			require.ErrorIs(t, f.rig(t, withRestartGuard(time.Minute)).call(t, acquire("key", "token")).Err, want)
		})
	}
}

func TestALateGrantCountsOnlyAfterANewProof(t *testing.T) {
	t.Parallel()
	const stall = 5 * time.Second
	type world struct {
		fake   *fake
		epoch  atomic.Uint64
		paused atomic.Bool
	}
	for name, test := range map[string]struct {
		delay     time.Duration
		meanwhile func(*world, *rig)
		err       string
	}{
		"a prompt grant needs none": {connpolicy.ProofLasts / 4, func(w *world, _ *rig) { w.fake.refuse.Store(true) }, ""},
		"the server is verified":    {stall, func(*world, *rig) {}, ""},
		"it cannot be verified":     {stall, func(w *world, _ *rig) { w.fake.refuse.Store(true) }, "connection refused"},
		"it has begun a pause":      {stall, func(w *world, _ *rig) { w.paused.Store(true) }, "may have changed"},
		"the proof is of a later epoch": {stall, func(w *world, r *rig) {
			w.epoch.Add(2)
			w.paused.Store(true)
			time.Sleep(stall - connpolicy.ProofLasts/2)
			r.send(newBox(), renew())
		}, "may have changed"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var w world
				w.fake, _ = guardable(t, nil)
				w.fake.handle = func(_ int, _ net.Conn, args []string) string {
					switch {
					case strings.Contains(strings.Join(args, " "), "rival"):
						time.Sleep(test.delay)
						return ":0\r\n"
					case w.paused.Load():
						return "*2\r\n:1000\r\n" + bulk("replid")
					}
					return "*2\r\n:0\r\n" + bulk("replid")
				}
				r, b := w.fake.rig(t, withFailoverGuard, withTimeout(4*stall), withSentinels(connpolicy.Unmoved, &w.epoch)), newBox()
				id := r.send(b, acquire("key", "rival"))
				synctest.Wait()
				test.meanwhile(&w, r)

				result := b.await(t, id)
				require.Equal(t, pool.Answered, result.Sent)
				if test.err == "" {
					require.NoError(t, result.Err)
					require.EqualValues(t, 0, result.Reply)
					return
				}
				require.ErrorContains(t, result.Err, test.err)
				require.NotErrorIs(t, result.Err, pool.ErrRestarted, "the key must be cleaned up")
				require.False(t, pool.Permanent(result.Err))
			})
		})
	}
}

// A verification costs a round trip, and may need a new connection.
func TestAGrantIsVerifiedOnlyIfItIsLateAndStillWanted(t *testing.T) {
	t.Parallel()
	const stall = 5 * time.Second
	for name, test := range map[string]struct {
		delay         time.Duration
		unwanted      bool
		verifications int32
	}{
		"late":                       {delay: stall, verifications: 1},
		"prompt":                     {delay: connpolicy.ProofLasts / 4},
		"late, but no longer wanted": {delay: stall, unwanted: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var verifications atomic.Int32
				f, _ := guardable(t, nil)
				unpaused := f.handle
				var granted atomic.Bool
				f.handle = func(n int, conn net.Conn, args []string) string {
					if slices.Contains(args, "token") {
						time.Sleep(test.delay)
						granted.Store(true)
						return ":0\r\n"
					}
					if granted.Load() {
						verifications.Add(1)
					}
					return unpaused(n, conn, args)
				}

				r, b := f.rig(t, withFailoverGuard, withTimeout(4*stall)), newBox()
				id := r.send(b, acquire("key", "token"))
				synctest.Wait()
				b.unwanted.Store(test.unwanted)

				require.NoError(t, b.await(t, id).Err)
				require.Equal(t, test.verifications, verifications.Load())
			})
		})
	}
}

// The attempt ends while the pool opens the connection for the new proof.
func TestALateGrantWhoseAttemptEndsIsNoFailureOfTheNode(t *testing.T) {
	t.Parallel()
	const stall = 5 * time.Second
	synctest.Test(t, func(t *testing.T) {
		f, _ := guardable(t, nil)
		unpaused, b := f.handle, newBox()
		var granted atomic.Bool
		f.handle = func(n int, conn net.Conn, args []string) string {
			if !slices.Contains(args, "token") {
				return unpaused(n, conn, args)
			}
			time.Sleep(stall)
			granted.Store(true)
			return ":0\r\n"
		}
		f.opened = func(int, net.Conn) bool {
			b.unwanted.Store(granted.Load())
			return true
		}

		r := f.rig(t, withFailoverGuard, withTimeout(4*stall))
		result := b.await(t, r.send(b, acquire("key", "token")))
		require.ErrorIs(t, result.Err, pool.ErrUnwanted)
		require.Nil(t, result.Reply, "the grant is unverified")
		require.Equal(t, pool.Answered, result.Sent, "the key must be cleaned up")
	})
}

// On a sharded server, the pool rejects this trial itself. Any other server must be asked.
func TestTheTrialOfTheFailoverGuardReachesAPlainServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, r := embedded(t)
		require.Contains(t, string(r.mustCall(t, scripts.ConfirmInfo("key")).([]byte)), "master_replid:")
	})
}

func TestARestartThatIsNoticedLateBeginsNoSecondPause(t *testing.T) {
	const guard = 10 * time.Second
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := redlocktest.StartPiped(t, 1)
		node, options := cluster.Node(0), []option{withRestartGuard(guard), withDialer(cluster.Dial)}
		r, other := newRig(t, node.Addr(), options...), newRig(t, node.Addr(), options...)
		r.mustCall(t, release("key"))
		time.Sleep(time.Minute)
		node.DropConnections() // The pool goes idle.
		time.Sleep(time.Minute)
		require.NoError(t, node.RestartEmpty())
		other.mustCall(t, release("key")) // It begins the marker's pause.

		time.Sleep(quarantine(guard) - time.Millisecond)
		require.ErrorIs(t, r.call(t, acquire("key", "token")).Err, pool.ErrRestarted)
		time.Sleep(2 * time.Second) // An uptime is in whole seconds.
		r.mustCall(t, acquire("key", "token"))
	})
}

// heardConn notes what the server gets with each read.
type heardConn struct {
	net.Conn
	heard *[]string
}

func (c heardConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		*c.heard = append(*c.heard, strings.Join(regexp.MustCompile(`(?m)^\w+`).FindAllString(string(p[:n]), -1), " "))
	}
	return n, err
}

func TestASecondConnectionToTheSameServerTakesOneRoundTrip(t *testing.T) {
	t.Parallel()
	for name, shown := range map[string]string{
		"by its run id":         info("one", 1_000_000),
		"by its replication id": bulk("uptime_in_seconds:1\r\nrole:master\r\nmaster_replid:replid\r\n"),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var heard *[]string // on the newest connection
				f, _ := guardable(t, func(int) string { return shown })
				f.wrap = func(conn net.Conn) net.Conn {
					heard = new([]string)
					return heardConn{conn, heard}
				}
				r := newRig(t, "redis://app:secret@fake/3", withDialer(f.dial), withFailoverGuard)
				r.mustCall(t, renew())
				const greeting = "AUTH app secret SELECT 3 INFO server INFO replication"

				time.Sleep(2 * connpolicy.ProofLasts)
				r.mustCall(t, renew())
				quiet()
				require.Equal(t, []string{greeting}, *heard, "a proof")

				time.Sleep(connpolicy.LongIdle)
				r.mustCall(t, renew())
				quiet()
				require.Len(t, *heard, 2, "it replaces the idle connection")
				require.Equal(t, greeting, (*heard)[0])
				require.True(t, strings.HasPrefix((*heard)[1], "EVALSHA"))
			})
		})
	}
}

// Where run ids are hidden, the replication id tells servers apart. But a replica shows that of its master.
func TestAReplicaIsNoProofOfItsMaster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, _ := guardable(t, func(n int) string {
			return bulk("uptime_in_seconds:1\r\nmaster_replid:replid\r\nrole:" + []string{"master", "slave"}[min(n-1, 1)] + "\r\n")
		})
		onMaster := f.handle
		f.handle = func(n int, conn net.Conn, args []string) string {
			if n > 1 {
				return readOnly
			}
			return onMaster(n, conn, args)
		}
		r := f.rig(t, withFailoverGuard)
		r.mustCall(t, renew())
		time.Sleep(2 * connpolicy.ProofLasts)
		require.ErrorContains(t, r.call(t, renew()).Err, "leads to a replica")
	})
}

func TestACallWaitsForAProofThatIsAsSlowAsUsual(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var connect atomic.Int64
		f, _ := guardable(t, nil)
		f.opened = func(int, net.Conn) bool { time.Sleep(time.Duration(connect.Load())); return true }
		r := f.rig(t, withFailoverGuard)
		r.mustCall(t, renew())
		afterAPause := func(connectTime time.Duration) (took time.Duration, err error) {
			connect.Store(int64(connectTime))
			time.Sleep(5 * time.Second)
			began := time.Now()
			err = r.call(t, renew()).Err
			return time.Since(began), err
		}

		took, err := afterAPause(3 * timeout)
		require.ErrorIs(t, err, pool.ErrTimeout)
		require.Equal(t, timeout, took, "this node is usually quick")
		_, err = afterAPause(3 * timeout)
		require.NoError(t, err)
		took, err = afterAPause(6 * timeout)
		require.ErrorIs(t, err, pool.ErrTimeout)
		require.Equal(t, connpolicy.ConnectTimeouts*timeout, took)
		time.Sleep(time.Second) // for the last connection
	})
}

// The second server has started while the pool was quiet, and has run for longer than the guard.
func TestAQuietPoolPausesOnlyIfItsServerHasOutlivedTheStartOfTheNext(t *testing.T) {
	t.Parallel()
	for end, want := range map[string]error{"closes": pool.ErrRestarted, "is demoted": pool.ErrRestarted, "vanishes": nil} {
		synctest.Test(t, func(t *testing.T) {
			var over, moved atomic.Bool
			f := serve(t, &fake{
				info: func(int) string {
					if moved.Load() {
						return info("two", 5)
					}
					return info("one", 1_000_000)
				},
				handle: func(n int, _ net.Conn, _ []string) string {
					moved.Store(over.Load())
					switch {
					case n > 1 || !over.Load():
						return ":0\r\n"
					case end == "is demoted":
						return "-READONLY\r\n"
					}
					return ""
				},
			})
			r := f.rig(t, withRestartGuard(2*time.Second))
			r.mustCall(t, renew())
			time.Sleep(8 * time.Second)
			over.Store(true)
			if end == "closes" {
				moved.Store(true)
				require.NoError(t, f.conn().Close())
				synctest.Wait()
			}
			r.mustCall(t, renew())
			require.ErrorIs(t, r.call(t, acquire("key", "token")).Err, want, end)
		})
	}
}

func TestAServerThatHasRepliedBesideItsSuccessorCausesAPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var vanished atomic.Bool
		f := serve(t, &fake{
			info: func(int) string {
				if vanished.Load() {
					return info("two", 5)
				}
				return info("one", 1_000_000)
			},
			handle: func(n int, _ net.Conn, _ []string) string {
				if n == 1 && vanished.Load() {
					return ""
				}
				return ":0\r\n"
			},
		})
		r := f.rig(t, withRestartGuard(2*time.Second))
		for range 8 {
			time.Sleep(time.Second)
			r.mustCall(t, acquire("key", "token"))
		}
		vanished.Store(true)
		r.mustCall(t, renew())
		require.ErrorIs(t, r.call(t, acquire("key", "token")).Err, pool.ErrRestarted)
	})
}

// A patientBox waits for a slow proof, and notes for each timeout whether its call had been sent.
type patientBox struct {
	*box
	overdue chan bool
}

func (patientBox) WaitsUntil() time.Duration           { return math.MaxInt64 }
func (b patientBox) Overdue(_ int, _ error, sent bool) { b.overdue <- sent }

func TestACallThatHasWaitedForItsProofIsTimedOutAgainInFlight(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var slow atomic.Bool
		f, _ := guardable(t, nil)
		answer := f.handle
		f.opened = func(int, net.Conn) bool {
			if slow.Load() {
				time.Sleep(2 * timeout)
			}
			return true
		}
		f.handle = func(n int, conn net.Conn, args []string) string {
			if slow.Load() && slices.Contains(args, "token") {
				time.Sleep(3 * timeout)
			}
			return answer(n, conn, args)
		}
		r := f.rig(t, withFailoverGuard)
		r.mustCall(t, renew())
		slow.Store(true)
		time.Sleep(5 * time.Second)

		b := patientBox{newBox(), make(chan bool, 4)}
		require.NoError(t, b.await(t, r.send(b, renew())).Err)
		require.Len(t, b.overdue, 2)
		require.Equal(t, []bool{false, true}, []bool{<-b.overdue, <-b.overdue})
		time.Sleep(time.Second) // for the last connection
	})
}

func TestAnAcquisitionThatIsFavouredUnderOverloadNeedsItsOwnProof(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, _ := guardable(t, nil)
		f.handle = func(int, net.Conn, []string) string {
			time.Sleep(timeout / 5)
			return "*2\r\n:0\r\n" + bulk("replid")
		}
		r, b := f.rig(t, withFailoverGuard), newBox()
		proofEnds := r.clock.Elapsed() + connpolicy.ProofLasts
		for range 3 {
			r.mustCall(t, renew())
		}
		f.refuse.Store(true)
		time.Sleep(proofEnds + timeout/2 - r.clock.Elapsed())
		const tooOld, unproven = 1, 2
		now := r.clock.Elapsed()
		require.NoError(t, r.Enqueue(pool.Call{Script: acquire("a", "token"), To: b, Node: tooOld, Began: now - timeout*9/10}))
		require.NoError(t, r.Enqueue(pool.Call{Script: acquire("b", "token"), To: b, Node: unproven, Began: now}))
		r.Flush()
		require.ErrorIs(t, b.await(t, tooOld).Err, pool.ErrOverloaded)
		assert.Equal(t, pool.Never, b.await(t, unproven).Sent)
	})
}
