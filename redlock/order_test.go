package redlock_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
)

// A connection that the client has closed takes nothing back. A node that is away
// for longer than the TTL can still execute the old command, so the time that it
// has for that begins with its first answer.
func TestCleanUpOutlastsACommandThatANodeExecutesLongAfterItsTTL(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		tap := newWiretap(c)
		var last atomic.Pointer[net.Conn]
		l := newLocker(t, c, redlock.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := tap.Dial(ctx, network, addr)
			last.Store(&conn)
			return conn, err
		}))
		c.Node(0).SetDelay(20 * time.Second) // for what is on its way now
		time.AfterFunc(100*time.Millisecond, func() {
			conn := *last.Load()
			tap.OnDial(func(string) error { return errTest })
			_ = conn.Close()
		})
		_, err := l.TryAcquire(t.Context(), job, redlock.WithTTL(10*time.Second))
		requireOutcome(t, err, redlock.ErrNoQuorum)
		c.Node(0).SetDelay(0)

		time.Sleep(12 * time.Second)
		tap.OnDial(func(string) error { return nil })
		time.Sleep(3 * time.Second)
		time.Sleep(7 * time.Second) // the command was executed, and its keys deleted
		requireFree(t, c, job)
	})
}

// A lock can end before the nodes' promises do.
func TestALockThatHasEndedIsNotRefilled(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		k := acquired(t, l, job, redlock.WithMaxHold(time.Second))
		c.Node(2).Delete(job)
		c.Node(2).SetReplyDelay(200 * time.Millisecond)
		time.Sleep(900 * time.Millisecond)
		require.NoError(t, k.Renew(t.Context()))
		time.Sleep(time.Second) // node 2 said that it has lost the key when the lock had ended
		requireOutcome(t, k.Err(), redlock.ErrLost)
		requireHolders(t, c, k, 2)
	})
}

func TestAReleaseWithALateReplyIsSentOnce(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		k := acquired(t, l, job)
		before := c.Node(2).CountOf("EVALSHA")
		c.Node(2).SetReplyDelay(redlock.DefaultNodeTimeout + 200*time.Millisecond)
		require.NoError(t, k.Release(t.Context()))
		time.Sleep(5 * time.Second)
		requireFree(t, c, job)
		require.Equal(t, before+1, c.Node(2).CountOf("EVALSHA"))
		require.Zero(t, took(func() { require.NoError(t, l.Close()) }), "nothing is left to do")
	})
}

// A renewal that a node executes after the release makes its keys last for a TTL.
func TestARenewalNeverFollowsTheReleaseOfAMinimumHold(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		for i := range 200 {
			name := fmt.Sprint(job, i)
			k := acquired(t, l, name, redlock.WithTTL(time.Minute), redlock.WithMinHold(time.Second))
			var wg sync.WaitGroup
			wg.Go(func() { _ = k.Release(t.Context()) })
			wg.Go(func() { _ = k.Renew(t.Context()) })
			wg.Wait()
			synctest.Wait()
			for node := range 3 {
				_, ttl, _ := c.Node(node).Get(name)
				require.LessOrEqual(t, ttl, time.Second, "node %d", node)
			}
		}
	})
}

// heldUpContext keeps whoever waits for its end from doing so until the gate opens.
type heldUpContext struct {
	context.Context
	gate <-chan struct{}
}

func (c heldUpContext) Done() <-chan struct{} {
	<-c.gate
	return c.Context.Done()
}

func TestAWaiterThatIsCalledWhenItsContextHasEndedCallsTheNext(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		holder, l := newLocker(t, c), newLocker(t, c, slowPoll)
		for range 20 { // each time it sees one of the two first, by chance
			k := acquired(t, holder, job, redlock.WithTTL(time.Hour))
			head, leave := context.WithCancel(t.Context())
			wait(head, l)
			time.Sleep(10 * roundTrip)
			ended, end := context.WithCancel(t.Context())
			gate := make(chan struct{})
			called := wait(heldUpContext{ended, gate}, l)
			synctest.Wait()
			next := wait(t.Context(), l)
			synctest.Wait()
			require.Equal(t, 2, l.Behind())

			leave()
			synctest.Wait()
			require.Equal(t, 1, l.Behind(), "the first of them is called")
			end()
			close(gate)
			requireEnded(t, (<-called).err, ended)
			synctest.Wait()
			require.Zero(t, l.Behind(), "and so is the next")
			release(t, requireGrant(t, next, release(t, k), soon))
		}
	})
}
