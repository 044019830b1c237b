package redlock_test

import (
	"context"
	"crypto/sha1" //nolint:gosec // that is how Redis names scripts
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	lua "github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// The comment of package lease lists what its caller owes. These tests hold this
// package to it, and pool/order_test.go and pool/storm_test.go hold package pool.

func TestTheLeaseIsNeverToldAnEarlierTime(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		bent := newBentClock()
		l := newLocker(t, newCluster(t, 3), withClock(bent))
		k := acquired(t, l, job)
		bent.Sleep(time.Second)
		left := k.Validity()
		bent.Sleep(-time.Second)
		require.Equal(t, left, k.Validity())

		bent.Sleep(time.Minute)
		requireOutcome(t, k.Err(), redlock.ErrLost)
		bent.Sleep(-time.Minute)
		require.Zero(t, k.Validity())
		requireOutcome(t, k.Renew(t.Context()), redlock.ErrLost)
	})
}

// Many callers use locks while the nodes have every kind of trouble. With the race
// detector this also shows that the lease is used by one of them at a time.
func TestTheLeaseIsServedWhateverTheNodesDo(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		log := &commandLog{}
		l := newLocker(t, c, withHooks(c.Dial, log.hook), redlock.WithNodeTimeout(100*time.Millisecond))
		stop := make(chan struct{})
		var wg sync.WaitGroup
		for caller := range 10 {
			wg.Go(func() {
				for i := 0; !isDone(stop); i++ {
					time.Sleep(rand.N(300 * time.Millisecond))
					k, err := l.TryAcquire(t.Context(), fmt.Sprint(job, caller, " ", i),
						redlock.WithTTL(time.Hour), redlock.WithFencing(rand.N(2) == 0))
					if err != nil {
						continue
					}
					for range rand.N(3) {
						_ = k.Renew(t.Context())
					}
					ctx, cancel := context.WithTimeout(t.Context(), rand.N(20*time.Millisecond))
					_ = k.Release(ctx)
					cancel()
				}
			})
		}
		wg.Go(func() { trouble(t, c, stop) })
		wg.Go(func() {
			for !isDone(stop) { // so that commands are sent again
				time.Sleep(rand.N(20 * time.Millisecond))
				c.Node(rand.N(3)).FlushScripts()
			}
		})
		time.Sleep(5 * time.Second)
		close(stop)
		wg.Wait()
		time.Sleep(time.Minute) // far less than the TTL

		log.requireOnlyReleasesAfterARelease(t)
		require.Zero(t, l.Awaited(), "each node has answered each release once")
		require.Zero(t, l.CleanupsPending())
		for i := range 3 {
			for _, key := range c.Node(i).Keys() {
				require.True(t, strings.HasPrefix(key, fenceOf), "%s is left on node %d", key, i)
			}
		}
	})
}

// trouble makes a minority of nodes sick, in turns and at random, until stop.
// It never lets a node forget a lock that it granted: that is assumed.
func trouble(t *testing.T, c *redlocktest.Cluster, stop <-chan struct{}) {
	t.Helper()
	for !isDone(stop) {
		sick := rand.Perm(c.Len())[:(c.Len()-1)/2]
		for _, i := range sick {
			n := c.Node(i)
			switch rand.N(7) {
			case 0:
				n.Hang()
			case 1:
				n.Stop()
			case 2:
				n.DropReplies(true)
			case 3:
				n.SetError("LOADING", "SET", "EVALSHA", "EVAL")
			case 4:
				n.SetDelay(rand.N(time.Second))
			case 5:
				n.SetReplyDelay(rand.N(time.Second))
			case 6:
				n.DropConnections()
			}
		}
		time.Sleep(rand.N(time.Second))
		for _, i := range sick {
			n := c.Node(i)
			if err := n.Restart(); err != nil {
				t.Error(err)
			}
			n.DropReplies(false)
			n.SetError("")
			n.SetDelay(0)
			n.SetReplyDelay(0)
		}
		time.Sleep(rand.N(300 * time.Millisecond))
	}
}

// A commandLog keeps what is sent on each connection.
type commandLog struct {
	mu    sync.Mutex // guards what follows, and what was sent
	conns []*connLog
}

type connLog struct {
	addr string
	sent []byte
}

func (l *commandLog) hook(c *hookedConn, addr string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	log := &connLog{addr: addr}
	l.conns = append(l.conns, log)
	c.write = func(p []byte) (int, error) {
		l.mu.Lock()
		log.sent = append(log.sent, p...)
		l.mu.Unlock()
		return c.Conn.Write(p)
	}
}

var tokenPattern = regexp.MustCompile(`^[A-Za-z0-9_-]{22}\.`)

// A command that sets or prolongs keys may have to wait, or to be sent again. It is
// not, when its lock has been released.
func (l *commandLog) requireOnlyReleasesAfterARelease(t *testing.T) {
	t.Helper()
	const sets, prolongs, releases = "sets", "prolongs", "releases"
	kinds := map[string]string{}
	for kind, call := range map[string]*lua.Call{
		sets:     lua.Acquire([]string{job}, "", time.Second, lua.Fencing{}),
		prolongs: lua.Renew([]string{job}, "", time.Second, lua.Fencing{}),
		releases: lua.Release([]string{job}, "", 0),
		"raises": lua.Confirm([]string{job}, "", lua.Fencing{Least: 1, TTL: time.Second}),
	} {
		source := call.Script.Source
		kinds[source], kinds[fmt.Sprintf("%x", sha1.Sum([]byte(source)))] = kind, kind //nolint:gosec // see the import
	}
	count := map[string]int{}
	released := map[string]bool{} // by node and token
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.conns {
		kind := ""
		for line := range strings.SplitSeq(string(c.sent), "\r\n") {
			if next := kinds[line]; next != "" {
				kind = next
			}
			if !tokenPattern.MatchString(line) {
				continue
			}
			count[kind]++
			place := c.addr + line
			released[place] = released[place] || kind == releases
			require.False(t, released[place] && (kind == sets || kind == prolongs), "%s after the release", kind)
		}
	}
	for _, kind := range []string{sets, prolongs, releases} {
		require.Greater(t, count[kind], 100, kind)
	}
	t.Log(count)
}
