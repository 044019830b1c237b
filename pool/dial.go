package pool

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http/httptrace"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/guide"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
)

// open connects and does the handshake, until ctx ends. A link that is opened beside another one
// loads no scripts, and takes their hashes from that one.
func (p *Pool) open(ctx context.Context, beside *link) (*link, error) {
	began := p.config.Clock.Elapsed()
	var load []*scripts.Script
	if beside == nil {
		load = p.neededScripts()
	}
	l, err := p.dialGreeted(ctx, load)
	if errors.Is(err, errSentinel) {
		group := Address{Endpoint: cmp.Or(p.address.Endpoint, "host:port"), MasterName: "MASTERNAME", TLS: p.config.TLS != nil}
		err = fmt.Errorf("%w: write %s, with all Sentinels separated by commas", err, group)
	}
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, l.cut)
	if l.dialledAt = began; beside != nil {
		l.hashes = beside.hashes
	}
	if err = l.detectProxy(); err == nil {
		err = p.greetCluster(ctx, l)
	}
	if err == nil {
		err = p.greetRole(l)
	}
	// The run id alone is a proof, and each round trip costs a busy process a round of its scheduler.
	if known := beside != nil && l.identity.Server != 0 && l.sameServer(beside); err == nil && p.config.FailoverGuard > 0 && !known {
		err = p.greetGuard(ctx, l)
	}
	if !stop() {
		err = cmp.Or(err, ctx.Err()) // and the connection has ended, too
	}
	if err == nil && p.config.RestartGuard > 0 && l.identity.Err != nil {
		err = fmt.Errorf("restart guard cannot work without INFO: %w", l.identity.Err)
	}
	if err != nil {
		l.cut()
		return nil, p.blame(l.endpoint, p.dialError(ctx, err))
	}
	return l, nil
}

func (p *Pool) dialAt(ctx context.Context, at arrival) (*link, error) {
	l := new(link)
	err := p.dialConn(ctx, l, at)
	if err != nil && l.wire != nil {
		l.wire.abort()
		_ = l.wire.Close() // abort ends only what is below TLS
	}
	return l, err
}

// dialConn opens the connection of a link. It recovers from panics in the methods of a connection
// that the program has dialled, since the goroutine is ours.
func (p *Pool) dialConn(ctx context.Context, l *link, at arrival) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("dialling panicked: %v", r)
		}
	}()
	discard := func(c redis.Conn) { _ = c.Close() } // Nobody has used it.
	switch redigo := p.config.Redigo; {
	case redigo == nil:
		l.conn.Conn, err = p.dialRedis(ctx, l, at)
	case redigo.DialContext != nil:
		l.conn.Conn, err = callForeign(ctx, p, foreignDial, func() (redis.Conn, error) { return redigo.DialContext(ctx) }, discard)
	case redigo.Dial != nil:
		l.conn.Conn, err = callForeign(ctx, p, foreignDial, redigo.Dial, discard)
	default:
		err = errors.New("the redigo pool has neither Dial nor DialContext")
	}
	if err == nil && l.conn.Conn == nil {
		err = errNoConnection
	}
	return err
}

func (p *Pool) dialError(ctx context.Context, err error) error {
	switch {
	case p.ctx.Err() != nil:
		return ErrClosed
	case refusal.IsTransient(err):
		return err
	case p.config.Credentials != nil && refusal.Of(err) == refusal.LoggedOut:
		return refusal.Transient(fmt.Errorf("credentials refused: %w", err)) // the next may be better
	case isReply(err), errors.Is(err, errNoCredentials), slices.Contains(stageTimeouts[:], err):
		return err
	case ctx.Err() != nil:
		return errConnectTimeout // err is about the use of a closed connection
	}
	if err = normalise(err); errors.Is(err, ErrTimeout) {
		return errConnectTimeout
	}
	return err
}

// dialRedis connects and logs in, as the address and the options say.
func (p *Pool) dialRedis(ctx context.Context, l *link, at arrival) (redis.Conn, error) {
	access, err := callForeign(ctx, p, foreignAccess, func() (guide.Access, error) { return p.accessTo(at.endpoint), nil }, nil)
	if err != nil {
		return nil, err
	}
	raw, err := p.dialNet(ctx, access.Dial, at) // first: a node that is down needs no credentials
	if err != nil {
		return nil, err
	}
	l.wire = &wire{Conn: raw}
	if err := ctx.Err(); err != nil {
		return nil, err // The dialer has used up the time, so the credentials are not to blame.
	}
	if l.login, err = p.credentials(ctx, access); err != nil {
		return nil, err
	}
	c := redis.NewConn(l.wire, 0, 0)
	stop := context.AfterFunc(ctx, l.wire.abort)
	if err = l.login.send(c); err == nil && p.address.Database != 0 {
		_, err = c.Do("SELECT", p.address.Database)
	}
	if !stop() {
		err = cmp.Or(err, ctx.Err())
	}
	return c, err
}

func (p *Pool) dialNet(ctx context.Context, dial DialFunc, at arrival) (net.Conn, error) {
	conn, err := p.dialTraced(ctx, dial, at.endpoint)
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Time{}) // whoever dialled may have left one
	if p.address.Network == "unix" || p.config.TLS == nil {
		return conn, nil
	}
	defer p.attempts.enter(shakingHands)()
	encrypted := tls.Client(conn, p.tlsConfig(conn, at))
	// HandshakeContext waits for the callbacks of the configuration even after its context has ended.
	handshake := func() (struct{}, error) { return struct{}{}, encrypted.HandshakeContext(ctx) }
	if _, err := callForeign(ctx, p, foreignTLS, handshake, nil); err != nil {
		_ = conn.Close()
		if errors.Is(err, context.DeadlineExceeded) {
			return nil, stageTimeouts[shakingHands]
		}
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return encrypted, nil
}

// dialTraced dials, and tells a slow lookup from a slow dial if the dialer passes its context to package net.
func (p *Pool) dialTraced(ctx context.Context, dial DialFunc, endpoint string) (net.Conn, error) {
	var now atomic.Uint32 // the stage; the hooks may run after the dial was abandoned
	move := func(from, to stage) {
		if now.CompareAndSwap(uint32(from), uint32(to)) {
			p.attempts.inStage[from].Add(-1)
			p.attempts.inStage[to].Add(1)
		}
	}
	now.Store(uint32(dialling))
	p.attempts.inStage[dialling].Add(1)
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		DNSStart: func(httptrace.DNSStartInfo) { move(dialling, lookingUp) },
		DNSDone: func(httptrace.DNSDoneInfo) {
			if ctx.Err() == nil {
				move(lookingUp, dialling)
			}
		},
	})
	conn, err := callForeign(ctx, p, foreignDial,
		func() (net.Conn, error) { return dial(traced, p.address.Network, endpoint) },
		func(late net.Conn) { _ = late.Close() })
	last := stage(now.Swap(uint32(stages)))
	p.attempts.inStage[last].Add(-1)
	switch {
	case err == nil && conn == nil:
		return nil, errNoConnection
	case err != nil && !refusal.IsTransient(err) && (ctx.Err() != nil || errors.Is(normalise(err), ErrTimeout)):
		return nil, stageTimeouts[last]
	}
	return conn, err
}

// tlsConfig returns the configuration for conn, with the name that its certificate must have.
func (p *Pool) tlsConfig(conn net.Conn, at arrival) *tls.Config {
	config, server := p.config.TLS.Clone(), at.endpoint
	if p.address.MasterName != "" && guide.Of(&p.config).Locate == nil { // Dial has found the master.
		server = conn.RemoteAddr().String()
	}
	host, _, _ := net.SplitHostPort(server)
	config.ServerName = cmp.Or(config.ServerName, at.name, host)
	if verify := config.VerifyConnection; verify != nil {
		config.VerifyConnection = func(s tls.ConnectionState) error {
			s.ServerName = cmp.Or(s.ServerName, config.ServerName) // Package tls leaves out an IP address.
			return verify(s)
		}
	}
	return config
}
