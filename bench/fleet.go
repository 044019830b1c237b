package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis"
	redsyncgoredis "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/testkit/certs"
	"github.com/redquorum/go-redlock/internal/testkit/port"
	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

const aboutFleet = `This table shows the load that many processes put on the servers. Each of %d clients stands for one process. It locks and releases a
new name at the interval that the row gives, for %v in all. The figures are for go-redlock with its default guard. Those in brackets
are for redsync on go-redis, which has no guard.

"Servers' CPU" is a percentage of one core, summed over all servers of the row, including Sentinels and replicas. "× redsync" divides
go-redlock's CPU figure by redsync's. In the rows with TLS and infrequent locks, redsync's figure is so small that this multiple
can double from one run to the next. "A lock takes" is the median time to acquire and release a lock.

The rows with TLS use TLS 1.3 with an ECDSA certificate, and each connection also logs in. Their servers and Go agree on the key
exchange P-384, [which is slow](failover-guard/limits.md#what-the-failover-guard-costs). The row with a distant server has only
a tenth of the clients, which connect through a relay that delays each reply and each new connection.`

const (
	fleetUser = "fleet" // and its password
	fleetAway = 5 * time.Millisecond
)

// A site is a setup of servers, and the ways in which a process of either library connects to it.
type site struct {
	servers      []string // all whose work counts, at addresses without TLS or login
	ours, theirs opener
}

// A fleetRow is a number of processes that each lock at an interval.
type fleetRow struct {
	title     string
	site      site
	processes int
	interval  time.Duration
}

// fleetCosts measures what many processes cost their servers. The other rows have one busy process, which
// shares each proof of the failover guard among thousands of locks.
func fleetCosts(ctx context.Context, _ *nodes, quick bool, progress logf) (t table, err error) {
	processes, span, busy, occasional := 200, 8*time.Second, 200*time.Millisecond, 2*time.Second
	if quick {
		processes, span, occasional = 10, 500*time.Millisecond, 400*time.Millisecond
	}
	logging.Disable() // Each of the failover clients would log its master.
	var lab servers.Lab
	defer func() { err = errors.Join(err, lab.Close()) }()
	secure, err := startSecure(&lab, 3)
	if err != nil {
		return t, err
	}
	relay, err := proxy.Start(secure.addrs[0])
	if err != nil {
		return t, err
	}
	defer func() { err = errors.Join(err, relay.Close()) }()
	relay.Delay(proxy.Downstream, fleetAway)
	sentinels, errSentinels := startSentinelSite(&lab)
	cluster, errCluster := startClusterSite(&lab)
	if err := errors.Join(errSentinels, errCluster); err != nil {
		return t, err
	}
	one := secure.site(secure.addrs[:1])
	distant := secure.site([]string{relay.Addr()}, redlock.WithDialer(dialFromAfar))
	three := secure.site(secure.addrs)

	t = table{title: "What a fleet costs the servers", about: fmt.Sprintf(aboutFleet, processes, span)}
	for _, r := range []fleetRow{
		{"one Redis with TLS", one, processes, busy},
		{"one Redis with TLS", one, processes, occasional},
		{fmt.Sprintf("one Redis with TLS, %v away", fleetAway), distant, processes / 10, occasional},
		{"behind 3 Sentinels", sentinels, processes, busy},
		{"behind 3 Sentinels", sentinels, processes, occasional},
		{"Redis Cluster of 6", cluster, processes, busy},
		{"Redis Cluster of 6", cluster, processes, occasional},
		{"3 independent nodes with TLS", three, processes, busy},
	} {
		ours, errOurs := r.measure(ctx, r.site.ours, span)
		theirs, errTheirs := r.measure(ctx, r.site.theirs, span)
		title := fmt.Sprintf("%s, every %v", r.title, r.interval)
		if err := errors.Join(errOurs, errTheirs); err != nil {
			return t, fmt.Errorf("%s: %w", title, err)
		}
		t.set(title, "servers' CPU", "%.1f %% (%.1f)", 100*ours.cpu, 100*theirs.cpu)
		t.set(title, "× redsync", "%.1f", ours.cpu/theirs.cpu)
		t.set(title, "kB/s from the servers", "%.0f (%.0f)", ours.bytes/1e3, theirs.bytes/1e3)
		t.set(title, "a lock takes", "%s (%s)", show(ours.took), show(theirs.took))
		t.set(title, "failed", "%d (%d)", ours.failures, theirs.failures)
		progress("    %s: %.1f times the CPU of redsync", title, ours.cpu/theirs.cpu)
	}
	return t, nil
}

// fleetCost is what one library has cost in a row.
type fleetCost struct {
	serverWork // in each second
	took       time.Duration
	failures   int
}

// serverWork is what servers have done.
type serverWork struct {
	cpu   float64 // in seconds
	bytes float64 // that they have sent
}

func readServerWork(addrs []string) (sum serverWork, _ error) {
	for _, addr := range addrs {
		text, err := readInfo(addr, "default")
		if err != nil {
			return sum, err
		}
		fields := info.Parse(text)
		system, errSystem := strconv.ParseFloat(fields["used_cpu_sys"], 64)
		user, errUser := strconv.ParseFloat(fields["used_cpu_user"], 64)
		bytes, errBytes := strconv.ParseFloat(fields["total_net_output_bytes"], 64)
		if err := errors.Join(errSystem, errUser, errBytes); err != nil {
			return sum, fmt.Errorf("INFO of %s: %w", addr, err)
		}
		sum = serverWork{sum.cpu + system + user, sum.bytes + bytes}
	}
	return sum, nil
}

// measure lets the processes of one library lock for span, after all have connected.
func (r fleetRow) measure(ctx context.Context, open opener, span time.Duration) (cost fleetCost, err error) {
	var fleet []locks
	defer func() {
		for _, l := range fleet {
			err = errors.Join(err, l.close())
		}
	}()
	for range r.processes {
		l, err := open()
		if err != nil {
			return cost, err
		}
		fleet = append(fleet, l)
		k, err := l.wait(ctx, freshName()) // The first waits out the guard's pause.
		if err == nil {
			err = k.release(ctx)
		}
		if err != nil {
			return cost, err
		}
	}
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex // guards times and cost
		times []time.Duration
	)
	before, errBefore := readServerWork(r.site.servers)
	running, cancel := context.WithTimeout(ctx, span)
	defer cancel()
	for _, l := range fleet {
		wg.Go(func() {
			for next := rand.N(r.interval); pause(running, next) == nil; next = r.interval {
				began := time.Now()
				err := pair(ctx, l, freshName())
				took := time.Since(began)
				mu.Lock()
				if times = append(times, took); err != nil {
					cost.failures++
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	after, errAfter := readServerWork(r.site.servers)
	cost.serverWork = serverWork{(after.cpu - before.cpu) / span.Seconds(), (after.bytes - before.bytes) / span.Seconds()}
	cost.took = median(times)
	return cost, errors.Join(errBefore, errAfter, ctx.Err())
}

func redsyncOn(clients ...goredis.UniversalClient) locks {
	t := new(theirs)
	var pools []redsyncredis.Pool
	for _, c := range clients {
		pools, t.closers = append(pools, redsyncgoredis.NewPool(c)), append(t.closers, c.Close)
	}
	t.Redsync = redsync.New(pools...)
	return t
}

// dialFromAfar takes the round trip of TCP's handshake, which a relay cannot delay.
func dialFromAfar(ctx context.Context, network, address string) (net.Conn, error) {
	if err := pause(ctx, fleetAway); err != nil {
		return nil, err
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// secureServers are independent servers that clients reach with TLS and a login.
type secureServers struct {
	addrs, plain []string
	trust        *tls.Config
}

func startSecure(lab *servers.Lab, n int) (s secureServers, err error) {
	const host = "127.0.0.1"
	ca, err := certs.New(host)
	if err != nil {
		return s, err
	}
	s.trust = &tls.Config{RootCAs: ca.Client.RootCAs, MinVersion: tls.VersionTLS13}
	dir, err := os.MkdirTemp("", "bench")
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }() // A server reads the files only when it starts.
	for name, content := range ca.Files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return s, err
		}
	}
	for range n {
		number, err := port.Reserve(host)
		if err != nil {
			return s, err
		}
		server, err := lab.Server("loglevel warning", "tls-port "+strconv.Itoa(number), "tls-auth-clients no",
			"tls-cert-file "+filepath.Join(dir, certs.CertFile), "tls-key-file "+filepath.Join(dir, certs.KeyFile),
			"user "+fleetUser+" on >"+fleetUser+" ~* &* +@all")
		if err != nil {
			return s, err
		}
		s.addrs, s.plain = append(s.addrs, net.JoinHostPort(host, strconv.Itoa(number))), append(s.plain, server.Addr())
	}
	return s, nil
}

// site returns the first servers, as clients reach them at addrs.
func (s secureServers) site(addrs []string, opts ...redlock.Option) site {
	var urls []string
	for _, addr := range addrs {
		urls = append(urls, "rediss://"+fleetUser+":"+fleetUser+"@"+addr)
	}
	return site{s.plain[:len(addrs)], openedOurs(urls, append(opts, redlock.WithTLSConfig(s.trust))...), func() (locks, error) {
		var clients []goredis.UniversalClient
		for _, addr := range addrs {
			clients = append(clients, goredis.NewClient(&goredis.Options{Addr: addr, Username: fleetUser, Password: fleetUser, TLSConfig: s.trust}))
		}
		return redsyncOn(clients...), nil
	}}
}

func startSentinelSite(lab *servers.Lab) (site, error) {
	d, err := deploySentinels(lab)
	return site{append(d.masters, d.sentinels...), openedOurs([]string{d.address}), func() (locks, error) {
		return redsyncOn(goredis.NewFailoverClient(&goredis.FailoverOptions{MasterName: sentinelsMaster, SentinelAddrs: d.sentinels})), nil
	}}, err
}

func startClusterSite(lab *servers.Lab) (site, error) {
	c, err := lab.Cluster(3, 1, "loglevel warning")
	if err != nil {
		return site{}, err
	}
	url := "redis+cluster://" + strings.Join(c.Addrs(), ",")
	return site{c.Addrs(), openedOurs([]string{url}), func() (locks, error) {
		return redsyncOn(goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: c.Addrs()})), nil
	}}, nil
}
