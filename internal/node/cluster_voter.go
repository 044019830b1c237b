package node

import (
	"context"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/pool"
)

// voter asks one server of a cluster for its roster, on a connection that stays open. Only
// questions cause traffic. Each answer says who gives it, so an old connection misleads nobody.
type voter struct {
	node     *cluster
	endpoint string
	askedAt  time.Duration // guarded by cluster.mu

	ctx     context.Context // ends with dismiss, or with the node
	dismiss context.CancelFunc

	turn   chan struct{} // held during a question; guards what follows
	conn   redis.Conn    // nil without one
	hangUp context.CancelFunc
}

func (n *cluster) newVoter(endpoint string) *voter {
	v := &voter{node: n, endpoint: endpoint, turn: make(chan struct{}, 1)}
	v.ctx, v.dismiss = context.WithCancel(n.work.Closing)
	return v
}

// ask finishes a question that has begun even if it becomes unwanted, so that the connection stays.
func (v *voter) ask(unwanted <-chan struct{}) (r slots.Roster, err error) {
	select {
	case v.turn <- struct{}{}:
		defer func() { <-v.turn }()
	case <-unwanted:
		return r, pool.ErrTimeout
	}
	if v.conn != nil {
		r, err = v.query(v.node.patience / 2) // A router may have forgotten it, so leave time for another.
	}
	if v.conn == nil {
		if err = v.connect(); err == nil {
			r, err = v.query(v.node.patience)
		}
	}
	return r, err
}

// connect is called by a goroutine that the node waits for.
func (v *voter) connect() error {
	server, err := v.node.seed.Member(v.endpoint, nil)
	if err != nil {
		return err
	}
	ctx, hangUp := context.WithCancel(v.ctx)
	v.node.work.Go(func() {
		<-ctx.Done()
		_ = server.Close() // It returns no error.
	})
	v.hangUp = hangUp
	if v.conn, err = server.Connect(ctx); err != nil {
		hangUp()
	}
	return err
}

// query asks on the open connection, and drops it unless it can serve the next question.
func (v *voter) query(timeout time.Duration) (slots.Roster, error) {
	timer := time.AfterFunc(timeout, v.hangUp) // The connections of a tunnel may have no deadlines.
	text, err := redis.String(redis.DoWithTimeout(v.conn, 0, "CLUSTER", "NODES"))
	if !timer.Stop() {
		err = pool.ErrTimeout
	}
	if kind := refusal.Of(err); err != nil && (kind == refusal.None || kind == refusal.LoggedOut) {
		v.hangUp()
		v.conn = nil
	}
	return slots.ParseRoster(text, v.endpoint), err
}
