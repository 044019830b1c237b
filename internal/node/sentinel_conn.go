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

// sentinel speaks to one Sentinel of a group. Only questions cause traffic.
type sentinel struct {
	group    *group
	endpoint string
	server   *pool.Pool // only opens connections

	ctx     context.Context // ends with dismiss, or with the group
	dismiss context.CancelFunc

	turn   chan struct{}      // held during a question; guards what follows
	conn   redis.Conn         // nil without one
	hangUp context.CancelFunc // closes conn and the subscription
	known  *introduction      // nil until the first question on conn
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
	if s.conn != nil {
		r, err = s.query(s.group.timeout / 2) // A router may have forgotten it, so leave time for another.
	}
	if s.conn == nil {
		if err = s.connect(); err == nil {
			r, err = s.query(2 * s.group.timeout) // The introduction takes a round trip, too.
		}
	}
	return r, err
}

// explained adds advice to a refusal.
func explained(err error) error {
	switch refusal.Of(err) {
	case refusal.LoggedOut:
		return fmt.Errorf("%w (check sentinel_username and sentinel_password in the URL)", err)
	case refusal.UnknownCommand:
		// The reply may repeat the arguments of the command.
		return fmt.Errorf("%w: check whether it is a Sentinel", secret.Cleaned(err))
	default:
		return err
	}
}

func (s *sentinel) connect() error {
	ctx, cancel := context.WithCancel(s.ctx)
	conn, err := s.server.Connect(ctx)
	if err != nil {
		cancel()
		return err
	}
	s.conn, s.hangUp, s.known = conn, cancel, nil
	s.group.wg.Go(func() { s.listen(ctx) })
	return nil
}

// query asks on the open connection, and drops it unless it can serve the next question.
func (s *sentinel) query(timeout time.Duration) (r topology.Report, err error) {
	timer := time.AfterFunc(timeout, s.hangUp) // The connections of a tunnel may have no deadlines.
	if s.known == nil {
		s.known = new(introduction)
		*s.known, err = introduce(s.conn)
	}
	if err == nil {
		r, err = s.known.report(s.conn, s.group.masterName)
	}
	late := !timer.Stop()
	if late || err != nil {
		s.hangUp()
		s.conn = nil
	}
	if late {
		err = pool.ErrTimeout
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
