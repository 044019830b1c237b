package sim_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/inmemory/memconn"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

// TestSlowIsNotFailed plays histories with the README's options on healthy nodes, while something is
// slow but leaves the time for a renewal. No lock may be lost, a release on a busy connection waits for
// nothing but its own reply, and a new process that can wait gets a lock although it is slow to connect.
func TestSlowIsNotFailed(t *testing.T) {
	s := newSearch(t, 400, func(seed uint64) *record { return playSlowness(seed, 1) })
	s.require(t, s.run(t))
	if isBroad() {
		for _, what := range []string{"kept", "released", "newcomer", "dial", "credentials", "late process", "witnesses"} {
			require.Positive(t, s.counts[what], what)
		}
	}
}

// This is the control: if there is no time for a renewal, the judge must see locks get lost.
func TestTooSlowIsFoundOut(t *testing.T) {
	found := newControl(t, 100, func(seed uint64) *record { return playSlowness(seed, 10).only(regexp.MustCompile("lost a lock")) }).run(t)
	require.NotNil(t, found)
}

const (
	slowTTL    = redlock.DefaultTTL
	sentinels  = 3
	masterHost = "10.0.0.1" // as the Sentinels announce it
)

// A delay can change while others wait it out.
type delay struct{ atomic.Int64 }

func (d *delay) set(to time.Duration) { d.Store(int64(to)) }
func (d *delay) get() time.Duration   { return time.Duration(d.Load()) }

func (d *delay) wait(ctx context.Context) error {
	select {
	case <-time.After(d.get()):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// slowness is a history of held locks on one node, on three, or on one behind Sentinels.
type slowness struct {
	record
	cluster *sim.Cluster
	addrs   []string
	runID   string          // of the master, if there are Sentinels
	ctx     context.Context // ends the Sentinels

	dial, credentials delay
	round             delay // of the scheduler: how long a goroutine waits after the network has woken it
	witnesses         [sentinels]delay
	generation        atomic.Int32 // connections of an earlier one to a node are silent
}

// playSlowness multiplies all delays by scale.
func playSlowness(seed uint64, scale int) *record {
	r := rand.New(rand.NewPCG(seed, 0))
	ctx, cancel := context.WithCancel(context.Background())
	h := &slowness{record: newRecord(seed), cluster: sim.NewCluster(pick(r, []int{1, 1, 1, 3}), seed), ctx: ctx}
	h.cluster.SetSteady()
	if h.addrs = h.cluster.Addrs(); len(h.addrs) == 1 && r.IntN(2) == 0 {
		h.addSentinels()
	}
	holder := h.newLocker()
	var locks []*redlock.Lock
	for i := range 3 + r.IntN(4) {
		k, err := holder.Acquire(ctx, strconv.Itoa(i))
		if err != nil {
			panic(err)
		}
		k.Done() // Do watches its lock.
		locks = append(locks, k)
		time.Sleep(between(r, 0, slowTTL/3))
	}
	h.slowDown(r, scale)

	var newcomer sync.WaitGroup
	// A lock that was slow to acquire has no time left for a reset before its first renewal.
	reset := r.IntN(3) == 0 && h.round.get() == 0
	if h.dial.get()+h.credentials.get() > 0 && !reset {
		newcomer.Go(h.runNewcomer)
	}
	time.Sleep(between(r, 0, 3*slowTTL))
	h.releaseTwo(locks[0], locks[1])
	switch {
	case reset && h.dial.get() > 0 && h.dial.get() <= slowTTL/5 && r.IntN(3) > 0:
		h.log("node", "the connections go silent")
		h.count("silence")
		h.generation.Add(1)
	case reset:
		h.log("node", "the connections are reset")
		h.cluster.Node(0).Cut()
	}
	time.Sleep(4 * slowTTL)
	for _, k := range locks[2:] {
		if err := k.Err(); err != nil {
			h.violated("lost a lock: %v", err)
		}
		h.count("kept")
	}
	newcomer.Wait()
	_ = holder.Close()
	cancel()
	time.Sleep(time.Minute) // for packets that are on their way, and late readers
	return &h.record
}

// slowDown chooses what is slow, so that a new connection takes about a quarter of the TTL at most.
func (h *slowness) slowDown(r *rand.Rand, scale int) {
	kinds := []string{"dial", "credentials", "late process"}
	if h.runID != "" {
		kinds = append(kinds, "witnesses", "witnesses")
	}
	what, share := pick(r, kinds), time.Duration(scale)*between(r, slowTTL/20, slowTTL/4)
	h.log("node", "slow: %s, %v", what, share)
	h.count(what)
	switch what {
	case "dial":
		h.dial.set(share)
	case "credentials":
		h.credentials.set(share)
	case "late process":
		h.round.set(share / 4) // A proof and a renewal wait for the network four times.
	case "witnesses":
		for i := range h.witnesses {
			h.witnesses[i].set(between(r, 0, share/3))
		}
		if r.IntN(2) == 0 {
			h.witnesses[r.IntN(sentinels)].set(time.Hour)
		}
	}
}

func (h *slowness) newLocker(opts ...redlock.Option) *redlock.Locker {
	credentials := func(ctx context.Context) (user, password string, err error) { return "", "", h.credentials.wait(ctx) }
	l, err := newLocker(h.addrs, append(opts, redlock.WithFailoverGuard(slowTTL), redlock.WithAutoRenew(true),
		redlock.WithDialer(h.connect), redlock.WithCredentials(credentials))...)
	if err != nil {
		panic(err)
	}
	return l
}

func (h *slowness) runNewcomer() {
	l := h.newLocker(redlock.WithOutageTolerance(2 * slowTTL))
	defer func() { _ = l.Close() }()
	err := l.Do(h.ctx, "new", func(context.Context, *redlock.Lock) error {
		time.Sleep(slowTTL)
		return nil
	})
	if err != nil {
		h.violated("a caller that can wait has failed: %v", err)
	}
	h.count("newcomer")
}

// releaseTwo judges one release on a connection that may have been quiet, and one on a busy connection.
// After a quiet half second, calls wait for the Sentinels: see the rules ask and hold of package connpolicy.
// Watched locks do not prevent that, because their checks skip a turn while a reply is outstanding.
func (h *slowness) releaseTwo(first, second *redlock.Lock) {
	var hold time.Duration
	if h.runID != "" {
		hold = redlock.DefaultNodeTimeout / 2
	}
	var releases sync.WaitGroup
	releases.Go(func() { h.release(first, hold) })
	time.Sleep(hold)
	h.release(second, 0)
	releases.Wait()
}

// release allows the time for one reply, after a wait of at most hold.
func (h *slowness) release(k *redlock.Lock, hold time.Duration) {
	if err := k.Err(); err != nil {
		h.violated("lost a lock: %v", err)
	}
	began := time.Now()
	err := k.Release(h.ctx)
	if took := time.Since(began); took > hold+h.round.get()+20*time.Millisecond || err != nil && h.round.get() == 0 {
		h.violated("a release took %v: %v", took, err)
	}
	h.count("released")
}

func (h *slowness) connect(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	if err := errors.Join(h.dial.wait(ctx), h.round.wait(ctx)); err != nil {
		return nil, ctx.Err()
	}
	if number, ok := strings.CutPrefix(addr, "sentinel:"); ok {
		i, _ := strconv.Atoi(number)
		ours, theirs := memconn.Pipe(memconn.Addr("client"), memconn.Addr(addr))
		go h.serveSentinel(theirs, i-1)
		return lateConn{ours, &h.round}, nil
	}
	if strings.HasPrefix(addr, masterHost) {
		addr = h.cluster.Addrs()[0]
	}
	if conn, err = h.cluster.Dialer(0)(ctx, network, addr); err != nil {
		return nil, err
	}
	return silentConn{lateConn{conn, &h.round}, &h.generation, h.generation.Load()}, nil
}

// A silentConn drops what is written once its generation has passed, as a firewall does that has forgotten it.
type silentConn struct {
	net.Conn
	current *atomic.Int32
	own     int32
}

func (c silentConn) Write(p []byte) (int, error) {
	if c.current.Load() != c.own {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// A lateConn belongs to a process whose goroutines wait for a processor whenever they have had to wait
// for data. Its timers are on time, as in Go.
type lateConn struct {
	net.Conn
	round *delay
}

func (c lateConn) Read(p []byte) (int, error) {
	began := time.Now()
	n, err := c.Conn.Read(p)
	if time.Since(began) > 0 && err == nil {
		time.Sleep(c.round.get())
	}
	return n, err
}

func (h *slowness) addSentinels() {
	conn, err := h.cluster.Dialer(0)(h.ctx, "tcp", h.addrs[0])
	if err != nil {
		panic(err)
	}
	defer func() { _ = conn.Close() }()
	text, _ := redis.String(redis.NewConn(conn, 0, 0).Do("INFO"))
	h.runID, h.addrs = info.Parse(text)["run_id"], []string{"redis+sentinel://sentinel:1,sentinel:2,sentinel:3/locks"}
}

// serveSentinel names the node as the master, after the delay of that witness.
func (h *slowness) serveSentinel(conn net.Conn, i int) {
	array := func(words ...string) string {
		text := fmt.Sprintf("*%d\r\n", len(words))
		for _, word := range words {
			text += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
		}
		return text
	}
	replies := map[string]string{
		"MYID":                    fmt.Sprintf("+%d\r\n", i+1),
		"MASTER":                  array("ip", masterHost, "port", "6379", "runid", h.runID, "config-epoch", "0", "num-other-sentinels", "2"),
		"GET-MASTER-ADDR-BY-NAME": array(masterHost, "6379"),
		"SENTINELS":               "*0\r\n",
	}
	for requests := redis.NewConn(conn, 0, 0); requests.Err() == nil; {
		if args, _ := redis.Strings(requests.Receive()); len(args) > 1 {
			if args[1] == "MYID" || args[1] == "MASTER" {
				time.Sleep(time.Millisecond)
				_ = h.witnesses[i].wait(h.ctx)
			}
			_, _ = io.WriteString(conn, replies[args[1]]) // The next read fails, too.
		}
	}
}
