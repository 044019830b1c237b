package conformance_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	mathrand "math/rand/v2"
	"net"
	"testing"
	"testing/synctest"
	"time"

	theirs "github.com/go-redsync/redsync/v4"
	theirredis "github.com/go-redsync/redsync/v4/redis"
	theirgoredis "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	theirredigo "github.com/go-redsync/redsync/v4/redis/redigo"
	redigolib "github.com/gomodule/redigo/redis"
	goredislib "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	ours "github.com/redquorum/go-redlock/adapters/redsync"
	ourredis "github.com/redquorum/go-redlock/adapters/redsync/redis"
	ourgoredis "github.com/redquorum/go-redlock/adapters/redsync/redis/goredis/v9"
	ourredigo "github.com/redquorum/go-redlock/adapters/redsync/redis/redigo"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

const (
	ms = time.Millisecond
	// clientTimeout is the read timeout of the program's clients.
	clientTimeout = 3 * time.Second
	stallTime     = 700 * ms
	forever       = time.Hour
	noLock        = "no lock to begin with" // the kind of an outcome whose preparation has failed
)

// A trial is one call of a mutex under some conditions. It is played on both libraries in virtual
// time. The program's client is connected before, as it would be.
type trial struct {
	Nodes  int
	Client string // "redigo", "go-redis" or "wrapped"
	Warm   bool   // the mutex is not the first that is used
	Trip   time.Duration

	// The options. Zero stands for the default.
	Expiry        time.Duration
	Tries         int
	Delay         time.Duration
	Doubles       bool    // a function doubles the delay after each try
	TimeoutFactor float64 // the client then applies contexts to its replies
	OwnValues     bool
	SetNX         bool
	FailFast      bool

	Call string // all but Lock and TryLock find the mutex locked
	Age  time.Duration
	Keys string // before the call: "", "deleted", "rival" or "rival leaves"
	On   int    // on so many nodes, counted from the last

	Fault    string        // "", "hang", "stall" or "stop"
	Faulty   int           // on so many nodes, counted from the first
	Deadline time.Duration // of the context; negative: it has ended
}

func pick[T any](r *mathrand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// newTrial draws values that are far enough apart for no outcome to depend on jitter.
func newTrial(seed uint64) trial {
	r := mathrand.New(mathrand.NewPCG(seed, 0))
	s := trial{
		Nodes: pick(r, 1, 1, 3, 5), Client: pick(r, "redigo", "redigo", "go-redis", "go-redis", "wrapped"), Trip: pick(r, 1*ms, 1*ms, 20*ms, 150*ms, 600*ms),
		Expiry: pick(r, 0, 0, time.Second, time.Minute), Tries: pick(r, 0, 1, 3, 8),
		OwnValues: r.IntN(6) == 0, SetNX: r.IntN(6) == 0, FailFast: r.IntN(6) == 0,
		Call: pick(r, "Lock", "Lock", "Lock", "TryLock", "TryLock", "Extend", "Extend", "Unlock", "Unlock", "Valid"),
		Keys: pick(r, "", "", "", "deleted", "rival", "rival", "rival leaves"), Fault: pick(r, "", "", "", "hang", "stall", "stop"),
		Deadline: pick(r, 0, 0, 0, 0, 0, -1, 2500*ms),
	}
	s.On, s.Faulty = pick(r, s.Nodes, s.Nodes, s.Nodes/2), pick(r, s.Nodes, s.Nodes/2+1, s.Nodes/2)
	if s.Tries != 0 {
		s.Delay, s.Doubles = pick(r, 10*ms, 100*ms, time.Second), r.IntN(2) == 0
	}
	if s.Trip > 100*ms && s.Expiry == time.Second {
		s.Expiry = 0
	}
	if s.Client == "go-redis" && s.Trip < 100*ms && s.expiry() > time.Second && r.IntN(4) == 0 {
		s.TimeoutFactor = float64(300*ms) / float64(s.expiry())
	}
	s.Warm = !s.locks() || r.IntN(2) == 0
	if !s.locks() {
		s.Age = pick(r, 0, 0, 0, s.expiry()/4, s.expiry()*9/10, 2*s.expiry())
	}
	if s.Keys == "" || s.On == 0 || s.Keys == "deleted" && s.locks() || s.Keys == "rival leaves" && !s.locks() {
		s.Keys, s.On = "", 0
	}
	if s.Fault == "" || s.Faulty == 0 {
		s.Fault, s.Faulty = "", 0
	}
	return s
}

func (s trial) locks() bool           { return s.Call == "Lock" || s.Call == "TryLock" }
func (s trial) quorum() int           { return s.Nodes/2 + 1 }
func (s trial) expiry() time.Duration { return cmp.Or(s.Expiry, 8*time.Second) }

// outcome is what a program can observe of a call.
type outcome struct {
	OK     bool
	Kinds  string // see [words]
	Took   time.Duration
	Delays int   // calls of the delay function
	Keys   int   // how many nodes have the mutex's value a moment later
	Err    error // for people
}

func (s trial) options(delayCalls *int) (all []option) {
	add := func(wanted bool, o option) {
		if wanted {
			all = append(all, o)
		}
	}
	add(s.Expiry != 0, expiry(s.Expiry))
	if s.Tries != 0 {
		all = append(all, tries(s.Tries, s.Delay)...)
	}
	add(s.Doubles, delays(func(tries int) time.Duration {
		*delayCalls++
		return s.Delay << (tries - 1)
	}))
	add(s.TimeoutFactor != 0, timeout(s.TimeoutFactor))
	add(s.OwnValues, genValue(func() (string, error) { return rand.Text(), nil }))
	add(s.SetNX, setNXOnExtend())
	add(s.FailFast, failFast(true))
	return all
}

// connect returns both libraries on clients that are connected.
func (s trial) connect(t *testing.T, c *redlocktest.Cluster) (original, adapter library) {
	t.Helper()
	var theirPools []theirredis.Pool
	var ourPools []ourredis.Pool
	for i, addr := range c.Addrs() {
		dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
			time.Sleep(s.Trip) // the handshake of TCP
			return c.Dial(ctx, network, addr)
		}
		if s.Client == "redigo" {
			p := &redigolib.Pool{MaxIdle: 3, DialContext: func(ctx context.Context) (redigolib.Conn, error) {
				return redigolib.DialContext(ctx, "tcp", addr, redigolib.DialContextFunc(dial), redigolib.DialReadTimeout(clientTimeout))
			}}
			t.Cleanup(func() { _ = p.Close() })
			require.NoError(t, p.Get().Close())
			theirPools, ourPools = append(theirPools, theirredigo.NewPool(p)), append(ourPools, ourredigo.NewPool(p))
			continue
		}
		// The address is a number, because go-redis would look up a name. The dialer ignores it.
		client := goredislib.NewClient(&goredislib.Options{
			Addr: fmt.Sprint("127.0.0.1:", i+1), Dialer: dial, ReadTimeout: clientTimeout,
			MaxRetries: -1, DialerRetries: 1, ContextTimeoutEnabled: s.TimeoutFactor != 0,
		})
		t.Cleanup(func() { _ = client.Close() })
		require.NoError(t, client.Ping(t.Context()).Err())
		var used goredislib.UniversalClient = client
		if s.Client == "wrapped" {
			used = struct{ goredislib.UniversalClient }{client}
		}
		theirPools, ourPools = append(theirPools, theirgoredis.NewPool(used)), append(ourPools, ourgoredis.NewPool(used))
	}
	rs := ours.NewWithOptions(ourPools, s.adapterOptions()...)
	t.Cleanup(func() { _ = rs.Close() })
	return theirLibrary(theirs.New(theirPools...)), ourLibrary(rs)
}

// adapterOptions leave the default guard on wherever the two libraries can be compared under it.
func (s trial) adapterOptions() []redlock.Option {
	opts := []redlock.Option{redlock.WithLogger(slog.New(slog.DiscardHandler))}
	switch {
	case s.Client == "wrapped": // No guard works through a pool's own connections.
		return append(opts, redlock.WithoutGuard())
	case s.Nodes == 1 && s.Trip > 500*ms: // The failover guard takes several of these round trips to verify the master.
		return append(opts, redlock.WithoutGuard())
	case s.Nodes == 1 && s.Call == "Unlock" && s.Age > s.expiry(): // Under that guard, the key outlasts its expiry.
		return append(opts, redlock.WithoutGuard())
	case s.Nodes == 1: // That guard would shorten the timeout to 500 ms.
		return append(opts, redlock.WithNodeTimeout(clientTimeout))
	}
	return opts
}

// play returns the outcome on redsync or on the adapter.
func (s trial) play(t *testing.T, onAdapter bool) (o outcome) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := redlocktest.StartPiped(t, s.Nodes)
		for i := range s.Nodes {
			c.Node(i).SetDelay(s.Trip)
		}
		newMutex, adapter := s.connect(t, c)
		if onAdapter {
			newMutex = adapter
		}
		m := newMutex("job", s.options(&o.Delays))
		if s.Warm {
			o.Err = warmUp(newMutex("warm", []option{expiry(time.Minute)}))
		}
		if o.Err == nil && !s.locks() {
			o.Err = m.TryLock()
			time.Sleep(s.Age + ms)
		}
		if o.Err != nil {
			o.Kinds = noLock
			time.Sleep(time.Minute)
			return
		}
		s.disturb(c)

		ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(s.Deadline, forever))
		defer cancel()
		began := time.Now()
		o.OK, o.Err = s.call(ctx, m)
		o.Took, o.Kinds = time.Since(began), words(o.Err)

		time.Sleep(4*s.Trip + ms)
		o.Keys = c.Holders("job")[m.Value()]
		for i := range s.Faulty {
			c.Node(i).Resume()
			require.NoError(t, c.Node(i).Restart())
		}
		time.Sleep(time.Minute) // for the goroutines of both libraries
	})
	return o
}

// warmUp connects, and makes the nodes know the scripts.
func warmUp(m mutex) error {
	locked := m.TryLock()
	_, extended := m.Extend()
	_, unlocked := m.Unlock()
	time.Sleep(10 * time.Second)
	return cmp.Or(locked, extended, unlocked)
}

func (s trial) disturb(c *redlocktest.Cluster) {
	for i := s.Nodes - s.On; i < s.Nodes; i++ {
		switch n := c.Node(i); s.Keys {
		case "deleted":
			n.Delete("job")
		case "rival":
			n.Set("job", "another's", forever)
		default: // like a process that has not migrated, it wakes nobody
			n.Set("job", "another's", forever)
			time.AfterFunc(s.rivalLeaves(), func() { n.Delete("job") })
		}
	}
	for i := range s.Faulty {
		switch n := c.Node(i); s.Fault {
		case "hang":
			n.Hang()
		case "stop":
			n.Stop()
		default:
			n.Hang()
			time.AfterFunc(stallTime, n.Resume)
		}
	}
}

// rivalLeaves returns a time after the first try of either library.
func (s trial) rivalLeaves() time.Duration { return 100*ms + 5*s.Trip }

func (s trial) call(ctx context.Context, m mutex) (bool, error) {
	switch s.Call {
	case "Extend":
		return m.ExtendContext(ctx)
	case "Unlock":
		return m.UnlockContext(ctx)
	case "Valid":
		return m.ValidContext(ctx)
	case "TryLock":
		err := m.TryLockContext(ctx)
		return err == nil, err
	}
	err := m.LockContext(ctx)
	return err == nil, err
}

// delays returns the least sum of the delays between the tries.
func (s trial) delays() time.Duration {
	switch {
	case s.Tries == 0:
		return 31 * 50 * ms
	case s.Doubles:
		return s.Delay<<(s.Tries-1) - s.Delay
	}
	return time.Duration(s.Tries-1) * s.Delay
}

// longestDelayUntil returns the longest delay that can begin within so much time of the call.
func (s trial) longestDelayUntil(took time.Duration) time.Duration {
	switch {
	case s.Call != "Lock":
		return 0
	case s.Doubles:
		return s.Delay + took
	}
	return cmp.Or(s.Delay, 250*ms)
}
