package pool_test

import (
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/follow"
	"github.com/redquorum/go-redlock/pool"
)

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
		"a prompt grant needs none": {follow.ProofLasts / 4, func(w *world, _ *rig) { w.fake.refuse.Store(true) }, ""},
		"the server is verified":    {stall, func(*world, *rig) {}, ""},
		"it cannot be verified":     {stall, func(w *world, _ *rig) { w.fake.refuse.Store(true) }, "connection refused"},
		"it has begun a pause":      {stall, func(w *world, _ *rig) { w.paused.Store(true) }, "may have changed"},
		"the proof is of a later epoch": {stall, func(w *world, r *rig) {
			w.epoch.Add(2)
			w.paused.Store(true)
			time.Sleep(stall - follow.ProofLasts/2)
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
				r, b := w.fake.rig(t, withFailoverGuard, withTimeout(4*stall), withWitnesses(follow.Unmoved, &w.epoch)), newBox()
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
