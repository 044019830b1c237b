package node

import (
	"context"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/slots"
)

// voter asks one server of a cluster for its roster. The connection is not pinged. Each reply has the
// server's node id, so a vote is never credited to the wrong member.
type voter struct {
	*witness[rosterReply]
	askedAt time.Duration // direct.mu guards this field.
}

// rosterReply is the answer of the server at an endpoint.
type rosterReply struct {
	endpoint string
	roster   slots.Roster
	err      error
}

func (n *direct) newVoter(endpoint string) *voter {
	connect := func(ctx context.Context) (func() (rosterReply, error), error) { return n.connectVoter(ctx, endpoint) }
	return &voter{witness: newWitness(n.work.Closing, witnessConfig[rosterReply]{timeout: n.patience, clock: n.clock, spawn: n.work.Go, connect: connect})}
}

// connectVoter is called by a goroutine that the node waits for.
func (n *direct) connectVoter(ctx context.Context, endpoint string) (query func() (rosterReply, error), err error) {
	server, err := n.seed.Member(endpoint, nil)
	if err != nil {
		return nil, err
	}
	n.work.Go(func() {
		<-ctx.Done()
		_ = server.Close() // It returns no error.
	})

	conn, err := server.Connect(ctx)
	return func() (rosterReply, error) {
		text, err := redis.String(redis.DoWithTimeout(conn, 0, "CLUSTER", "NODES"))
		if kind := refusal.Of(err); err != nil && (kind == refusal.None || kind == refusal.LoggedOut) {
			return rosterReply{}, err
		}

		// A refusal that is not about the login is a part of the answer, so that the witness keeps
		// its connection. A new one would get the same refusal.
		return rosterReply{roster: slots.ParseRoster(text, endpoint), err: err}, nil
	}, err
}
