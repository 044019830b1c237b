package failover

import (
	"context"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/accident"
	"github.com/redquorum/go-redlock/redlock"
)

const ttl = 2 * time.Second

// clusterTTL is that of a guarded cluster. It outlasts an election, so that a holder is still there
// when the new master begins, and a busy machine does not cost a lock that must be kept.
const clusterTTL = 8 * time.Second

func ttlFor(setup accident.Setup) time.Duration {
	if setup == accident.GuardedCluster {
		return clusterTTL
	}
	return ttl
}

func guardFor(ttl time.Duration) redlock.Option {
	if *unguarded {
		return redlock.WithFailoverGuard(0)
	}
	return redlock.WithFailoverGuard(ttl)
}

// A team is one way to use the library.
type team struct {
	name string
	open accident.Library
}

// teamsFor returns new teams, since some count their clients.
func teamsFor(setup accident.Setup) []team {
	if setup == accident.Cluster {
		off := redlock.WithoutGuard()
		return []team{
			{"TryAcquire", accident.Redlock(off)},
			{"Do", withDo(off)},
			{"Do, the address of one member", accident.OneAddress(withDo(off))},
		}
	}
	guard := guardFor(ttlFor(setup))
	if setup == accident.GuardedCluster {
		return []team{
			{"TryAcquire", accident.Redlock(guard)},
			{"the holder reads", withReader(holder)},
			{"Do, the address of one member", accident.OneAddress(withDo(guard))},
		}
	}
	teams := []team{
		{"TryAcquire", accident.Redlock(guard)},
		{"the holder reads", withReader(holder)},
		{"a rival reads", withReader(rival)},
	}
	if setup == accident.Name {
		return teams
	}
	return append(teams, team{"Do", withDo(guard)}, team{"Do, one Sentinel in the URL", accident.OneAddress(withDo(guard))})
}

// The clients of a team, in the order in which a contest opens them.
const holder, rival = 1, 2

// withReader returns a team in which one client reads and the others write, so that no two may overlap.
func withReader(reader int) accident.Library {
	opened := 0
	return func(site accident.Site, ttl time.Duration) (*accident.Client, error) {
		if opened++; opened == reader {
			return reading(guardFor(ttl))(site, ttl)
		}
		return accident.Redlock(guardFor(ttl))(site, ttl)
	}
}

// reading returns a library whose clients are readers.
func reading(opts ...redlock.Option) accident.Library {
	return func(site accident.Site, ttl time.Duration) (*accident.Client, error) {
		return openReader(site, append([]redlock.Option{redlock.WithTTL(ttl), redlock.WithAutoRenew(true)}, opts...))
	}
}

func openReader(site accident.Site, opts []redlock.Option) (*accident.Client, error) {
	l, err := site.Locker(opts...)
	if err != nil {
		return nil, err
	}
	try := func(ctx context.Context, name string) (*accident.Hold, error) {
		k, err := l.TryAcquire(ctx, name, redlock.WithShared(true))
		if err != nil {
			return nil, err
		}
		return &accident.Hold{
			Held:    func() bool { return k.Validity() > 0 },
			Release: func() { _ = k.Release(context.WithoutCancel(ctx)) },
		}, nil
	}
	return &accident.Client{Try: try, Close: func() { _ = l.Close() }}, nil
}

// withDo returns a team that locks with Do, as the README does.
func withDo(opts ...redlock.Option) accident.Library {
	return func(site accident.Site, lockTTL time.Duration) (*accident.Client, error) {
		l, err := site.Locker(append([]redlock.Option{redlock.WithTTL(lockTTL)}, opts...)...)
		if err != nil {
			return nil, err
		}
		try := func(ctx context.Context, name string) (*accident.Hold, error) {
			// The wait is bounded, because a rival must also get to the lock that is passed around.
			return do(ctx, l, name, redlock.WithMaxWait(ttl/4))
		}
		return &accident.Client{Try: try, Close: func() { _ = l.Close() }}, nil
	}
}

// do returns once Do has called its function, which runs until the Hold is released.
func do(ctx context.Context, l *redlock.Locker, name string, opts ...redlock.LockOption) (*accident.Hold, error) {
	entered, leave, returned := make(chan *accident.Hold), make(chan struct{}), make(chan struct{})
	work := func(ctx context.Context, k *redlock.Lock) error {
		entered <- &accident.Hold{
			// A busy machine can delay the end of the context, but it cannot prolong the validity.
			Held:    func() bool { return ctx.Err() == nil && k.Validity() > 0 },
			Release: func() { close(leave); <-returned },
		}
		<-leave
		return nil
	}
	var err error
	go func() {
		defer close(returned)
		err = l.Do(ctx, name, work, opts...)
	}()
	select {
	case h := <-entered:
		return h, nil
	case <-returned:
		return nil, err
	}
}
