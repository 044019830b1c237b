package pool_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

// tape records what is written to a node, on one connection after the other.
type tape struct {
	net.Conn
	mu    *sync.Mutex
	bytes *bytes.Buffer
}

func (c tape) Write(p []byte) (int, error) {
	c.mu.Lock()
	c.bytes.Write(p)
	c.mu.Unlock()
	return c.Conn.Write(p)
}

// Package lease relies on this order, also while connections break, the node loses
// its scripts, and gets more calls than it can answer in time. Each call has a token of its own, so a
// renewal may pass a release.
func TestCallsGoOutInOrderButAcquisitionsCanBeOvertaken(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var mu sync.Mutex // guards rng and tapes
				rng := rand.New(rand.NewPCG(seed, 0))
				var tapes []*bytes.Buffer
				f := serve(t, &fake{handle: func(_ int, conn net.Conn, args []string) string {
					time.Sleep(time.Millisecond)
					mu.Lock()
					defer mu.Unlock()
					switch {
					case rng.IntN(100) == 0:
						_ = conn.Close()
					case args[0] == "EVALSHA" && rng.IntN(20) == 0:
						return "-NOSCRIPT No matching script.\r\n"
					}
					return ":1\r\n"
				}})
				r := newRig(t, "fake:6379", withDialer(func(ctx context.Context, network, address string) (net.Conn, error) {
					conn, err := f.dial(ctx, network, address)
					if err != nil {
						return nil, err
					}
					mu.Lock()
					defer mu.Unlock()
					tapes = append(tapes, &bytes.Buffer{})
					return tape{conn, &mu, tapes[len(tapes)-1]}, nil
				}))
				b := &lateBox{box: newBox()}
				const calls = 4000
				acquires, renews := make([]bool, calls+1), make([]bool, calls+1)
				for id := 1; id <= calls; id++ {
					mu.Lock()
					kind, pause := rng.IntN(4), rng.IntN(50) == 0
					mu.Unlock()
					token := strconv.Itoa(id)
					call := acquire("key", token)
					switch kind {
					case 0:
						call = scripts.Renew([]string{"key"}, token, ttl, scripts.Fencing{})
						renews[id] = true
					case 1:
						call = scripts.Release([]string{"key"}, token, 0)
					default:
						acquires[id] = true
					}
					require.Equal(t, id, r.send(b, call))
					if pause {
						time.Sleep(20 * time.Millisecond)
					}
				}
				time.Sleep(time.Minute)
				require.NoError(t, r.Close())

				newest, newestButRenewals, overtaken, sent := 0, 0, 0, map[int]bool{}
				for _, tape := range tapes {
					for commands := bufio.NewReader(tape); ; {
						args, err := readCommand(commands)
						if err != nil {
							break
						}
						if args[0] != "EVALSHA" {
							continue // not sent for the first time
						}
						id, err := strconv.Atoi(args[4])
						require.NoError(t, err)
						again := sent[id]
						sent[id] = true
						switch {
						case again:
							require.False(t, acquires[id], "acquisition %d was sent twice", id)
						case acquires[id]:
							if id < newest {
								overtaken++
							}
						case renews[id]:
							require.Greater(t, id, newest, "a renewal was overtaken")
						default:
							require.Greater(t, id, newestButRenewals, "a release was overtaken, and not by a renewal")
						}
						newest = max(newest, id)
						if !renews[id] {
							newestButRenewals = max(newestButRenewals, id)
						}
					}
				}
				assert.Positive(t, overtaken)
				assert.Greater(t, len(tapes), 1)
				t.Logf("%d calls sent on %d connections, %d overtaken", len(sent), len(tapes), overtaken)
			})
		})
	}
}

func TestUpkeepPassesTheWaitingReleasesOfOtherLocksOnly(t *testing.T) {
	keys, fencing := []string{"key"}, scripts.Fencing{Least: 1, TTL: ttl}
	var (
		confirm   = pool.Call{Script: scripts.Confirm(keys, "token", fencing)}
		check     = pool.Call{Script: scripts.Renew(keys, "token", 0, fencing)}
		refill    = pool.Call{Script: scripts.Refill(keys, "token", ttl, fencing)}
		resume    = pool.Call{Script: scripts.Resume(keys, "token", ttl, fencing)}
		renewal   = pool.Call{Script: renew()}
		end       = pool.Call{Script: release("key")}
		readCheck = pool.Call{Script: scripts.RenewShare("key", "token", 0)}
		readRenew = pool.Call{Script: scripts.RenewShare("key", "token", ttl)}
	)
	for name, test := range map[string]struct {
		calls   []pool.Call // all with one token
		passing int         // how many of them pass the releases of other locks
	}{
		"a writer":                    {[]pool.Call{confirm, check, refill, renewal, check, end}, 4},
		"a reader":                    {[]pool.Call{readCheck, readRenew, end}, 2},
		"a lock that is resumed":      {[]pool.Call{end, resume, renewal, end}, 3},
		"one of its names is resumed": {[]pool.Call{{Script: scripts.Release([]string{"first", "key"}, "token", 0)}, resume}, 2},
		"the next lock has its token": {[]pool.Call{end, renewal}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				r, b := newRoute(t, timeout/10), newBox()
				const others = 300
				for range others {
					r.send(b, scripts.Release(keys, "other", 0))
				}
				quiet()
				waiting := r.Stat().Waiting
				require.Positive(t, waiting, "the window is full")
				var ids []int
				for i, c := range test.calls {
					c.To, c.Node, c.Began = b, -1-i, r.clock.Elapsed()
					r.Start(c)
					ids = append(ids, c.Node)
				}
				quiet()
				assert.Equal(t, waiting+len(ids)-test.passing, r.Stat().Waiting)
				time.Sleep(timeout)
				order := b.delivered()
				require.Len(t, order, others+len(ids))
				isOther := func(id int) bool { return id > 0 }
				assert.ElementsMatch(t, ids[test.passing:], order[others+test.passing:], "the calls behind all other releases")
				assert.Equal(t, ids, slices.DeleteFunc(slices.Clone(order), isOther))
			})
		})
	}
}

func TestACallWithASKINGGetsTheSecondOfItsTwoReplies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := serve(t, &fake{handle: func(_ int, _ net.Conn, args []string) string {
			if args[0] == "ASKING" {
				return "+OK\r\n"
			}
			return bulk(args[1])
		}})
		r, b := f.rig(t), newBox()

		calls := []struct {
			text   string
			asking bool
		}{{"first", true}, {"second", true}, {"third", false}}
		for id, c := range calls {
			r.Start(pool.Call{Script: scripts.Command("ECHO", c.text), To: b, Node: id, Began: r.clock.Elapsed(), Asking: c.asking})
		}

		for id, c := range calls {
			require.Equal(t, []byte(c.text), b.await(t, id).Reply)
		}
	})
}

// Other calls are set aside while they lack a proof, and go first once it has come.
func TestAnAcquisitionThatHasWaitedForAProofStillGoesLast(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, _ := guardable(t, nil)
		f.opened = func(int, net.Conn) bool { time.Sleep(timeout / 4); return true }
		r, b := f.rig(t, withFailoverGuard), newBox()
		r.mustCall(t, renew())
		time.Sleep(2 * connpolicy.ProofLasts)

		acquisition := r.send(b, acquire("other", "token"))
		renewal := r.send(b, renew())
		require.NoError(t, b.await(t, acquisition).Err)
		require.NoError(t, b.await(t, renewal).Err)
		assert.Equal(t, []int{renewal, acquisition}, b.delivered())
	})
}
