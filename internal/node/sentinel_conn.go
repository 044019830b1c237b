package node

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/secret"
	"github.com/redquorum/go-redlock/internal/topology"
	"github.com/redquorum/go-redlock/pool"
)

const (
	// redialAfter is the age at which the connection to a Sentinel is replaced, since its address may
	// have come to lead to another group. There is no jitter, so that all are replaced together.
	redialAfter = 20 * time.Second
	// redialIdle is the time without a question after which a router may have forgotten it.
	redialIdle = 10 * time.Second
)

// sentinel speaks to one Sentinel of a group. Only questions cause traffic.
type sentinel struct {
	group    *group
	endpoint string
	server   *pool.Pool // only opens connections

	ctx     context.Context // ends with dismiss, or with the group
	dismiss context.CancelFunc

	turn      chan struct{} // held during a question; guards what follows
	line      *line         // nil without one
	askedAt   time.Duration
	redialAt  time.Duration
	redialled chan *line // gets its replacement, or nil; nil unless one is being dialled
}

// line is a connection for questions, with the subscription beside it.
type line struct {
	conn   redis.Conn
	hangUp context.CancelFunc // closes both
	known  *introduction      // nil until the first question
}

func (g *group) newSentinel(endpoint string, server *pool.Pool) *sentinel {
	s := &sentinel{group: g, endpoint: endpoint, server: server, turn: make(chan struct{}, 1)}
	s.ctx, s.dismiss = context.WithCancel(g.ctx)
	return s
}

// ask asks for the master. A question that has begun is finished even if it becomes unwanted, so
// that the slowest Sentinel keeps its connection.
func (s *sentinel) ask(unwanted <-chan struct{}) topology.Report {
	r, err := s.askInTurn(unwanted)
	if err != nil {
		return topology.Report{Err: fmt.Errorf("asking Sentinel %s: %w", s.endpoint, explained(err)), Permanent: pool.Permanent(err)}
	}
	return r
}

func (s *sentinel) askInTurn(unwanted <-chan struct{}) (r topology.Report, err error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-unwanted:
		return r, pool.ErrTimeout
	}
	s.redial()
	if s.line != nil {
		r, err = s.query(s.group.timeout / 2) // A router may have forgotten it, so leave time for another.
	}
	if s.line == nil {
		if s.line, err = s.connect(); err == nil {
			s.redialAt = s.group.clock.Elapsed() + redialAfter
			r, err = s.query(s.group.timeout)
		}
	}
	return r, err
}

// redial replaces a line that is old or has been idle. One that works stays until its replacement
// is ready, so a resolver that fails costs no answer.
func (s *sentinel) redial() {
	now := s.group.clock.Elapsed()
	due := now >= min(s.redialAt, s.askedAt+redialIdle)
	if s.askedAt = now; due && s.line != nil && s.redialled == nil {
		redialled, done := make(chan *line, 1), make(chan struct{})
		s.redialAt, s.redialled = now+redialAfter, redialled
		s.group.wg.Go(func() {
			defer close(done)
			next, _ := s.connect() // The next redial tries again.
			redialled <- next
		})
		select {
		case <-done:
		case <-time.After(s.group.timeout / 8):
		}
	}
	select {
	case next := <-s.redialled:
		if s.redialled = nil; next != nil {
			s.hangUp()
			s.line = next
		}
	default:
	}
}

func (s *sentinel) hangUp() {
	if s.line != nil {
		s.line.hangUp()
		s.line = nil
	}
}

// explained adds advice to a refusal.
func explained(err error) error {
	switch refusal.Of(err) {
	case refusal.LoggedOut:
		return fmt.Errorf("%w (check the Sentinels' login: sentinel_username and sentinel_password in a URL)", err)
	case refusal.UnknownCommand:
		// The reply may repeat the arguments of the command.
		return fmt.Errorf("%w: check whether it is a Sentinel", secret.Cleaned(err))
	default:
		return err
	}
}

func (s *sentinel) connect() (*line, error) {
	ctx, cancel := context.WithCancel(s.ctx)
	conn, err := s.server.Connect(ctx)
	if err != nil {
		cancel()
		return nil, err
	}
	s.group.wg.Go(func() { s.listen(ctx) })
	return &line{conn: conn, hangUp: cancel}, nil
}

// query asks on the open line, and drops it unless it can serve the next question.
func (s *sentinel) query(timeout time.Duration) (r topology.Report, err error) {
	l := s.line
	if l.known == nil {
		timeout *= 2 // The introduction takes a round trip, too.
	}
	timer := time.AfterFunc(timeout, l.hangUp) // The connections of a tunnel may have no deadlines.
	if l.known == nil {
		l.known = new(introduction)
		*l.known, err = introduce(l.conn)
	}
	if err == nil {
		r, err = l.known.report(l.conn, s.group.masterName)
	}
	if !timer.Stop() {
		err = pool.ErrTimeout
	}
	if err != nil {
		s.hangUp()
	}
	return r, err
}

// listen has the pool ask again when a failover is announced. That only saves the time until the
// next poll, so a subscription that fails is not renewed before the connection for questions is.
func (s *sentinel) listen(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conn, err := s.server.Connect(ctx)
	events := redis.PubSubConn{Conn: conn}
	if err != nil || events.Subscribe("+switch-master") != nil {
		return
	}
	for {
		switch m := events.Receive().(type) {
		case error:
			return
		case redis.Message:
			if strings.HasPrefix(string(m.Data), s.group.masterName+" ") {
				s.group.Recheck()
			}
		}
	}
}
