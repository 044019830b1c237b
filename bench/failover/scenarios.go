package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/accident"
	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

const (
	firstShardTag = "{b}" // puts a key on the first of three shards
	slowDial      = 2500 * time.Millisecond

	// quietWatch leaves time for the slowest failover, and for the guard's pause after it.
	quietWatch = 60 * time.Second
	busyWatch  = 30 * time.Second
)

// A scenario is a row of the availability table.
type scenario struct {
	setup  setup
	event  string
	watch  time.Duration
	strike strike
}

// A strike causes an event once the locks are held. Its context ends with the measurement.
type strike func(context.Context, *stage) error

func quietScenarios() []scenario {
	single := setup{"one server", (*stage).startSingle}
	sentinels := setup{"three Sentinels", (*stage).startSentinels}
	cluster := setup{"a cluster", (*stage).startCluster}
	name := setup{"a name", (*stage).startName}
	return []scenario{
		{single, fmt.Sprintf("new connections take %.1f s", slowDial.Seconds()), quietWatch, slowDownDials},
		{sentinels, "`SENTINEL FAILOVER`", quietWatch, inTurn(sentinelFailover, awaitPromotion)},
		{sentinels, "`CLIENT PAUSE 4000 WRITE`, then `SENTINEL FAILOVER`", quietWatch, inTurn(pauseWrites, sentinelFailover, awaitPromotion)},
		{sentinels, "master killed", quietWatch, inTurn(killMaster, awaitPromotion)},
		{sentinels, "master frozen", quietWatch, inTurn(freezeMaster, awaitPromotion)},
		{sentinels, "`FAILOVER` that the Sentinels did not order", quietWatch, inTurn(masterFailover, awaitPromotion)},
		{cluster, "`CLUSTER FAILOVER`", quietWatch, inTurn(clusterFailover, awaitPromotion)},
		{cluster, "master killed", quietWatch, inTurn(killMaster, awaitPromotion)},
		{cluster, "master frozen", quietWatch, inTurn(freezeMaster, awaitPromotion)},
		{name, "`FAILOVER`, and the name moves", quietWatch, inTurn(masterFailover, awaitPromotion, moveName)},
	}
}

func busyScenario(goroutines int) scenario {
	spin := func(ctx context.Context, _ *stage) error {
		var wg sync.WaitGroup
		for range goroutines {
			wg.Go(func() {
				for ctx.Err() == nil { //nolint:revive // The empty loop is the load.
				}
			})
		}
		wg.Wait()
		return nil
	}
	event := fmt.Sprintf("%d busy goroutines on the client's one CPU", goroutines)
	return scenario{setup{"one server", (*stage).startSingle}, event, busyWatch, spin}
}

func inTurn(steps ...strike) strike {
	return func(ctx context.Context, s *stage) error {
		for _, step := range steps {
			if err := step(ctx, s); err != nil {
				return err
			}
		}
		return nil
	}
}

func slowDownDials(_ context.Context, s *stage) error { s.slow.Store(true); return nil }
func killMaster(_ context.Context, s *stage) error    { return s.Master.Kill() }
func freezeMaster(_ context.Context, s *stage) error  { return s.Master.Freeze() }

func masterFailover(_ context.Context, s *stage) error { return do(s.Master, "FAILOVER") }

func pauseWrites(_ context.Context, s *stage) error {
	return do(s.Master, "CLIENT", "PAUSE", 4000, "WRITE")
}

func sentinelFailover(_ context.Context, s *stage) error {
	return do(s.Sentinels[0], "SENTINEL", "FAILOVER", accident.MasterName)
}

func clusterFailover(_ context.Context, s *stage) error {
	return do(s.Replicas[0], "CLUSTER", "FAILOVER")
}

func moveName(_ context.Context, s *stage) error {
	s.name.Retarget(s.Replicas[0].Addr())
	return nil
}

// awaitPromotion fails a row in which no failover happens, since its cells would mislead.
func awaitPromotion(ctx context.Context, s *stage) error {
	return servers.Await("the replica's promotion", func() (bool, error) {
		if err := ctx.Err(); err != nil {
			return true, fmt.Errorf("the replica was not promoted: %w", err)
		}
		fields, err := s.Replicas[0].Info()
		return fields["role"] == "master", err
	})
}

func do(s *servers.Server, command string, args ...any) error {
	_, err := s.Do(command, args...)
	return err
}

// A setup is a way to start the servers of a stage.
type setup struct {
	title string
	start func(*stage) error
}

// A stage is the servers of one row, and the way in which clients reach them.
type stage struct {
	*servers.Group // has the locks

	lab  servers.Lab
	site accident.Site
	name *proxy.Proxy // stands for a DNS name; nil in other setups
	slow atomic.Bool  // whether dial is slow
}

func (s *stage) startSingle() (err error) {
	if s.Group, err = s.lab.Group("", 0, 0); err != nil {
		return err
	}
	s.site = accident.Site{Setup: accident.Name, Addrs: []string{s.Master.Addr()}, Dial: s.dial}
	return nil
}

func (s *stage) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if s.slow.Load() {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(slowDial):
		}
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
}

func (s *stage) startSentinels() (err error) {
	if s.Group, err = s.lab.Group(accident.MasterName, 1, 3); err != nil {
		return err
	}
	s.site = accident.Site{Setup: accident.Sentinels, Addrs: servers.Addrs(s.Sentinels)}
	for _, sentinel := range s.Sentinels {
		// With the Lab's 2 s, a Sentinel can abort a failover that is only slow.
		err = errors.Join(err, do(sentinel, "SENTINEL", "SET", accident.MasterName, "failover-timeout", 5000))
	}
	return err
}

func (s *stage) startCluster() error {
	c, err := s.lab.Cluster(3, 1)
	if err != nil {
		return err
	}
	s.Group, s.site = c.Shards[0], accident.Site{Setup: accident.Cluster, Addrs: c.Addrs()}
	return nil
}

func (s *stage) startName() (err error) {
	if s.Group, err = s.lab.Group("", 1, 0); err != nil {
		return err
	}
	if s.name, err = proxy.Start(s.Master.Addr()); err != nil {
		return err
	}
	s.site = accident.Site{Setup: accident.Name, Addrs: []string{s.name.Addr()}}
	return nil
}

func (s *stage) close() (err error) {
	if s.name != nil {
		err = s.name.Close()
	}
	return errors.Join(err, s.lab.Close())
}
