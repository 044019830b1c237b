package scripts_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
)

func FuzzPermitReplies(f *testing.F) {
	f.Add(int64(-2), int64(-1), int64(0), uint8(3))
	f.Add(int64(1), int64(2), int64(3), uint8(3))
	f.Add(int64(2), int64(2), int64(3), uint8(3))
	f.Fuzz(func(t *testing.T, a, b, c int64, n uint8) {
		reply := []any{a, b, c, []byte("x")}[n/5%2:][:n%4]
		if all, err := scripts.ParseSurvey(reply, 3); err == nil {
			for i, left := range all {
				require.Equal(t, reply[i] != int64(-2), left > 0)
			}
		}
		if o, err := scripts.ParseOffered(reply); err == nil {
			require.Equal(t, []any{int64(len(o.Woken)), o.Coming.Milliseconds()}, reply[:2])
			require.Len(t, o.Own, len(reply)-2-len(o.Woken))
			require.GreaterOrEqual(t, int(o.Coming), 0)
		}
	})
}

func TestAnOfferNamesThePermitsThatWentToOthers(t *testing.T) {
	onQueues(t, func(q *queue) {
		waiter := func(number string) string { return scripts.Waiter(q.prefix+"p", number, hour) }
		for i, number := range []string{"1", "2", "3", "4"} {
			q.ask(scripts.JoinSemaphore(q.key, waiter(number), hour-time.Duration(i)*time.Minute, 1, false))
		}
		offer := func(free ...int) scripts.Offered {
			reply, err := q.eval(q.conn, scripts.OfferPermits(q.key, waiter("3"), free))
			require.NoError(q.t, err)
			offered, err := scripts.ParseOffered(reply)
			require.NoError(q.t, err)
			offered.Coming = roundUp(offered.Coming)
			return offered
		}

		require.Equal(q.t, scripts.Offered{Woken: []int{5}, Own: []int{}, Coming: hour}, offer(5))
		require.Equal(q.t, scripts.Offered{Woken: []int{6, 8}, Own: []int{7}, Coming: hour}, offer(5, 6, 7, 8, 9), "5 is claimed, and 9 is spare")
	})
}

func TestTheReleaseOfAPermitSaysWhetherAnybodyWantsIt(t *testing.T) {
	onNodes(t, func(n *node) {
		for _, inTheWay := range []string{"", "redlock:queue:%s/1..3", "redlock:called:%s/1..3", "redlock:queue:%s/1"} {
			n := n.forTest(n.t)
			permit := n.keys("s/1")
			n.do("SET", permit[0], mine)
			if inTheWay != "" {
				key := fmt.Sprintf(inTheWay, n.prefix+"s")
				n.do("ZADD", key, 1, "somebody 1 10")
				n.t.Cleanup(func() { n.do("DEL", key) })
			}

			call := scripts.Release(permit, mine, 0).CallingNext(time.Second).OfPermit(scripts.SemaphoreKey(n.prefix+"s", 3))
			reply, err := n.eval(n.conn, call)
			require.NoError(n.t, err)
			released, err := scripts.ParseRelease(reply, 1)
			require.NoError(n.t, err)
			require.Equal(n.t, scripts.Released{Deleted: 1, Unwanted: inTheWay == ""}, released, inTheWay)
			require.Empty(n.t, n.state())
		}
	})
}
