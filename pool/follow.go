package pool

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"
)

// An address can come to lead to another server while the old one keeps its connections and goes on
// granting locks. This file decides when to look for that. Only calls start a check, so a pool that
// is not used causes no traffic.
const (
	// askEvery is how often Config.Moved is asked. A call waits for the answer if the last one is
	// twice as old.
	askEvery = 500 * time.Millisecond
	// probeEvery is the longest time between two probes of a busy pool; the shortest is half of it.
	// A probe is a new connection, which is all that can see through a proxy or a virtual IP.
	probeEvery = 30 * time.Second
	// longIdle is the time without calls after which the next call waits for a new connection.
	longIdle = 10 * time.Second
)

// schedule says when a link is checked next. Pool.mu guards it.
type schedule struct {
	usedAt, askAt, probeAt time.Duration
	asking, probing        bool
	leaving                bool // the address is said to have moved, so acquisitions wait for the new connection
}

func (p *Pool) newSchedule(now time.Duration) schedule {
	return schedule{usedAt: now, askAt: now + askEvery, probeAt: p.nextProbe(now, now)}
}

// nextProbe returns when to probe beside a link that has been in use since the given time.
func (p *Pool) nextProbe(now, since time.Duration) time.Duration {
	wait := jittered(probeEvery)
	if left := p.config.MaxLifetime - (now - since); left > 0 {
		wait = min(wait, left)
	}
	return now + wait
}

// jittered returns between half of d and d, so that many clients do not act at once.
func jittered(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }

// followLocked starts the check that is due, if any, when a call is about to use l.
func (p *Pool) followLocked(l *link, now time.Duration) {
	idle := now - l.usedAt
	l.usedAt = max(l.usedAt, now)
	if (idle >= longIdle || now >= l.probeAt) && !l.probing && !p.reconnectQuarantines(l) {
		why := routine
		if lifetime := p.config.MaxLifetime; idle >= longIdle || lifetime > 0 && now-l.since >= lifetime {
			why = aged
		}
		l.probing = true
		p.checkLocked(l, why == aged && idle >= askEvery, func() { p.probe(l, why) })
	}
	if p.config.FailoverGuard > 0 && now >= l.verifiedAt+verifiedFor/2 && !l.probing {
		p.verifyLocked(l) // early, so that the calls of a busy pool need not wait
	}
	if now >= l.askAt && !l.asking && p.config.Moved != nil {
		l.asking = true
		p.checkLocked(l, now >= l.askAt+askEvery, func() { p.askWhetherMoved(l) })
	}
}

// Recheck makes the pool ask [Config.Moved] now, for a caller that has learnt of a failover.
func (p *Pool) Recheck() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.link; l != nil && !l.asking && p.config.Moved != nil {
		l.asking, p.moves = true, backoff{}
		p.checkLocked(l, true, func() { p.askWhetherMoved(l) })
	}
}

// reconnectQuarantines reports whether the restart guard would take any new connection for a
// restart, because the server hides its run id. Such a connection is replaced only for a cause.
func (p *Pool) reconnectQuarantines(l *link) bool {
	return p.config.RestartGuard > 0 && l.identity.Server == 0
}

func (p *Pool) probe(l *link, why reason) {
	p.replace(l, why)
	p.mu.Lock()
	defer p.mu.Unlock()
	l.probing, l.probeAt = false, p.nextProbe(p.config.Clock.Elapsed(), l.since)
}

// askWhetherMoved replaces l if Config.Moved says so. A signal that stays on although new
// connections reach the same server is obeyed less and less often.
func (p *Pool) askWhetherMoved(l *link) {
	ctx, cancel := context.WithTimeout(p.ctx, connectTimeouts*p.config.Timeout)
	defer cancel()
	moved := p.config.Moved(ctx, l.identity, l.remoteAddr())

	p.mu.Lock()
	now := p.config.Clock.Elapsed()
	defer p.mu.Unlock()
	longest := maxPause
	if p.falseAlarm {
		longest = probeEvery
	}
	if moved && p.moves.allow(now, longest) {
		l.leaving = true
		p.mu.Unlock()
		found := p.replace(l, outdated)
		p.mu.Lock()
		l.leaving, p.falseAlarm = false, found == sameServer || found == inconclusive
		p.startWriterLocked()
	}
	l.asking, l.askAt = false, now+askEvery
}

// lookupFunc is the signature of [net.Resolver.LookupNetIP].
type lookupFunc func(ctx context.Context, network, host string) ([]netip.Addr, error)

// movedInDNS returns a [MovedFunc] that resolves the host of a again, or nil if a has no host name.
func movedInDNS(a Address, lookup lookupFunc) MovedFunc {
	host, _, _ := net.SplitHostPort(a.Endpoint)
	if _, err := netip.ParseAddr(host); err == nil || a.Network != "tcp" {
		return nil
	}
	return func(ctx context.Context, _ Identity, remote net.Addr) bool {
		tcp, ok := remote.(*net.TCPAddr)
		if !ok {
			return false
		}
		ips, err := lookup(ctx, "ip", host)
		return err == nil && !slices.ContainsFunc(ips, func(ip netip.Addr) bool { return tcp.IP.Equal(ip.AsSlice()) })
	}
}
