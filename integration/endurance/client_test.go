package endurance_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/testkit/witness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/leader"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

// clientVariable makes the test binary play a client; it holds a client.
const clientVariable = "TEST_REDLOCK_ENDURANCE_CLIENT"

// A client is a process that uses locks in every way that applications do, until it gets SIGTERM.
type client struct {
	Name    string
	Nodes   []string
	Witness string
	Prefix  string     // of the keys; clients with different ones do not exclude each other
	Source  netip.Addr // If it is valid, the client connects to the nodes from this address.

	RestartGuard, FailoverGuard time.Duration // Both are always set, so 0 is off and not the default.

	Previous *client // If it is set, the client is moving from these nodes, guards and key prefix.
}

const (
	ttl   = 2 * time.Second
	names = 6 // that all clients compete for
)

// size is what a client must not need more and more of.
type size struct {
	Goroutines      int
	Heap            uint64
	CleanupsPending int
}

var uses = []func(context.Context, *redlock.Locker, witness.Client){
	oneLock, severalLocks, oneAttempt, lead, onePermit, readOrWrite, readOrWrite,
}

func (c client) newLocker() (*redlock.Locker, error) {
	opts := []redlock.Option{
		redlock.WithTTL(ttl), redlock.WithFencing(true),
		redlock.WithRestartGuard(c.RestartGuard), redlock.WithFailoverGuard(c.FailoverGuard),
		redlock.WithNodeTimeout(250 * time.Millisecond), redlock.WithOutageTolerance(time.Minute), redlock.WithOwner(c.Name), redlock.WithKeyPrefix(c.Prefix),
	}
	if c.Source.IsValid() {
		dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.Source, 0))}
		opts = append(opts, redlock.WithDialer(dialer.DialContext))
	}
	if c.Previous != nil {
		previous, err := c.Previous.newLocker()
		if err != nil {
			return nil, err
		}
		defer previous.Close()
		opts = append(opts, redlock.WithPrevious(previous))
	}
	return redlock.New(c.Nodes, opts...)
}

func playClient(text string) error {
	var c client
	if err := json.Unmarshal([]byte(text), &c); err != nil {
		return err
	}
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	fmt.Println("ready")
	locker, err := c.newLocker()
	if err != nil {
		return err
	}
	defer locker.Close()
	var workers sync.WaitGroup
	for i, work := range uses {
		conn, err := redis.Dial("tcp", c.Witness)
		if err != nil {
			return err
		}
		defer conn.Close()
		workers.Go(func() {
			for ctx.Err() == nil {
				work(ctx, locker, witness.Client{Conn: conn, Name: fmt.Sprint(c.Name, ".", i)})
				time.Sleep(rand.N(100 * time.Millisecond))
			}
		})
	}
	go func() {
		for range time.Tick(time.Second) {
			runtime.GC()
			var memory runtime.MemStats
			runtime.ReadMemStats(&memory)
			_ = json.NewEncoder(os.Stdout).Encode(size{runtime.NumGoroutine(), memory.HeapAlloc, locker.CleanupsPending()})
		}
	}()
	workers.Wait()
	return nil
}

func anyName() string       { return fmt.Sprint("{job} ", rand.N(names)) }
func anySharedName() string { return fmt.Sprint("index ", rand.N(2)) }

// someWork is mostly short. In a long one, many nodes can fail.
func someWork() time.Duration {
	if rand.N(10) == 0 {
		return rand.N(ttl)
	}
	return rand.N(20 * time.Millisecond)
}

// What goes wrong shows in the witness, or in the throughput.

func oneLock(ctx context.Context, l *redlock.Locker, w witness.Client) {
	_ = l.Do(ctx, anyName(), func(_ context.Context, lock *redlock.Lock) error {
		return w.Visit(lock, someWork())
	}, redlock.WithMaxWait(rand.N(5*time.Second)+time.Millisecond))
}

func readOrWrite(ctx context.Context, l *redlock.Locker, w witness.Client) {
	reads := rand.N(5) > 0
	_ = l.Do(ctx, anySharedName(), func(ctx context.Context, lock *redlock.Lock) error {
		err := w.Visit(lock, someWork())
		for err == nil && ctx.Err() == nil && rand.N(3) == 0 { // The witness learns of renewals.
			err = w.Visit(lock, someWork())
		}
		return err
	}, redlock.WithShared(reads), redlock.WithFencing(!reads), redlock.WithMaxWait(rand.N(10*time.Second)+time.Millisecond))
}

func severalLocks(ctx context.Context, l *redlock.Locker, w witness.Client) {
	lock, err := l.AcquireAll(ctx, []string{anyName(), anyName()})
	if err != nil {
		return
	}
	_ = w.Visit(lock, someWork())
	_ = lock.Renew(ctx)
	if rand.N(20) > 0 { // else the TTL ends it
		_ = lock.Release(context.WithoutCancel(ctx))
	}
}

func oneAttempt(ctx context.Context, l *redlock.Locker, w witness.Client) {
	lock, err := l.TryAcquire(ctx, anyName())
	if err != nil {
		return
	}
	_ = w.Visit(lock, someWork())
	_ = lock.Release(context.WithoutCancel(ctx))
}

func onePermit(ctx context.Context, l *redlock.Locker, w witness.Client) {
	_ = semaphore.Do(ctx, l, "export", 3, func(_ context.Context, permit *redlock.Lock) error {
		return w.Visit(permit, someWork())
	}, redlock.WithMaxWait(rand.N(5*time.Second)+time.Millisecond))
}

func lead(ctx context.Context, l *redlock.Locker, w witness.Client) {
	_ = leader.Run(ctx, l, "leader", func(ctx context.Context, term *redlock.Lock) error {
		for ctx.Err() == nil && rand.N(20) > 0 {
			if err := w.Visit(term, 10*time.Millisecond); err != nil {
				return err
			}
			time.Sleep(50 * time.Millisecond)
		}
		return nil
	})
}
