package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/pool"
)

var errMalformed = errors.New("malformed reply to SENTINEL")

// sentinel speaks to one Sentinel of a group. Only questions cause traffic.
type sentinel struct {
	group  *group
	server *pool.Pool // only opens connections

	turn   chan struct{}      // held during a question; guards what follows
	conn   redis.Conn         // nil without one
	hangUp context.CancelFunc // closes conn and the subscription
}

type answer struct {
	master master
	err    error
}

// ask asks for the master. A question that has begun is finished even if it becomes unwanted, so
// that the slowest Sentinel keeps its connection.
func (s *sentinel) ask(unwanted <-chan struct{}) answer {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-unwanted:
		return answer{err: pool.ErrTimeout}
	}
	var a answer
	if s.conn != nil {
		a = s.query(s.group.timeout / 2) // A router may have forgotten it, so leave time for another.
	}
	if s.conn == nil {
		if a.err = s.connect(); a.err == nil {
			a = s.query(s.group.timeout)
		}
	}
	if a.err != nil {
		a.err = fmt.Errorf("asking Sentinel %s: %w", s.server.Host(), explained(a.err))
	}
	return a
}

// explained adds advice to a refusal.
func explained(err error) error {
	const unknown = "ERR unknown command"
	switch kind := refusal.Of(err); {
	case kind == refusal.LoggedOut:
		return fmt.Errorf("%w (check sentinel_username and sentinel_password in the URL)", err)
	case kind == refusal.UnknownCommand:
		// With a command's name in it, secret.Cleaned would reduce the group's error to this reply.
		return redis.Error(unknown + ": check whether it is a Sentinel")
	}
	return err
}

func (s *sentinel) connect() error {
	ctx, cancel := context.WithCancel(s.group.ctx)
	conn, err := s.server.Connect(ctx)
	if err != nil {
		cancel()
		return err
	}
	s.conn, s.hangUp = conn, cancel
	s.group.wg.Go(func() { s.listen(ctx) })
	return nil
}

// query asks on the open connection, and drops it unless it can serve the next question.
func (s *sentinel) query(timeout time.Duration) answer {
	timer := time.AfterFunc(timeout, s.hangUp) // The connections of a tunnel may have no deadlines.
	m, err := askForMaster(s.conn, s.group.masterName)
	late := !timer.Stop()
	if late || err != nil {
		s.hangUp()
		s.conn = nil
	}
	if late {
		err = pool.ErrTimeout
	}
	return answer{m, err}
}

// askForMaster needs two commands: until the end of a failover, the Sentinel that leads it shows
// the new epoch with the old address in MASTER. The address is read last, so it is never older.
func askForMaster(conn redis.Conn, name string) (master, error) {
	err := cmp.Or(conn.Send("SENTINEL", "MASTER", name), conn.Send("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name), conn.Flush())
	if err != nil {
		return master{}, err
	}
	fields, err := redis.StringMap(conn.Receive())
	if err != nil {
		return master{}, err
	}
	addr, err := redis.Strings(conn.Receive())
	if err != nil {
		return master{}, err
	}
	const maxHost = 255
	epoch, err := strconv.ParseUint(fields["config-epoch"], 10, 64)
	if err != nil || len(addr) != 2 || len(addr[0]) > maxHost || strings.Contains(addr[0]+addr[1], "/") {
		return master{}, errMalformed
	}
	a, err := pool.ParseAddress(net.JoinHostPort(addr[0], addr[1]))
	if err != nil {
		return master{}, errMalformed
	}
	return master{a.Endpoint, epoch}, nil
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
