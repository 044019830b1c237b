package goredis

import (
	"context"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redquorum/go-redlock/pool"
)

// failoverAddr is the Addr that go-redis gives a client behind Sentinels.
const failoverAddr = "FailoverClient"

// followTimeout bounds a question to the client, which by default ignores the end of a context.
const followTimeout = time.Second

// follow returns a function that asks the client which server it reaches. A failover client learns
// of a new master from its Sentinels at once, while the old master may go on accepting writes.
func follow(client *redis.Client) pool.MovedFunc {
	// The copy shares the client's connections, so it only shortens the read timeout. A negative timeout turns
	// deadlines off, for connections that refuse them, as through SSH. Zero is no timeout.
	if o := client.Options(); min(o.ReadTimeout, o.WriteTimeout) >= 0 && (o.ReadTimeout == 0 || o.ReadTimeout > followTimeout) {
		client = client.WithTimeout(followTimeout)
	}
	return func(ctx context.Context, server pool.Identity, remote net.Addr) bool {
		if timeout := client.Options().ReadTimeout; timeout <= 0 || timeout > followTimeout {
			q := question{client: client, runID: server.RunID}
			due, answered := context.WithTimeout(context.WithoutCancel(ctx), followTimeout)
			defer answered()
			if !q.begin(due) {
				return false
			}
			defer openQuestions.Delete(q)
		}
		switch {
		case server.Server != 0:
			return differs(client.Info(ctx, "server").Val(), "run_id:", server.RunID)
		case client.Options().Addr == failoverAddr && remote != nil:
			// Users who may not call INFO can usually see the server's end of their own connection.
			info, _ := client.Do(ctx, "CLIENT", "INFO").Text()
			return differs(info, "laddr=", remote.String())
		}
		return false
	}
}

// A question goes through a client without deadlines, and keeps one of its connections for as long as the
// server hangs. So only one may be open about each server, and a repetition if the pool can spare it.
type question struct {
	client   *redis.Client
	runID    string
	repeated bool // The first is overdue, perhaps only because its connection is dead.
}

// openQuestions maps each open [question] to a context that ends when it is answered or overdue. It is
// global, because Lockers share clients, and the redsync adapter may call [Node] for each question.
var openQuestions sync.Map

// begin opens the question as soon as no equal one is open. It fails if all that may be open are overdue.
func (q *question) begin(due context.Context) bool {
	for {
		open, found := openQuestions.LoadOrStore(*q, due)
		if !found {
			return true
		}
		<-open.(context.Context).Done()
		if still, _ := openQuestions.Load(*q); still == open {
			if q.repeated || q.client.Options().PoolSize < 8 {
				return false
			}
			q.repeated = true
		}
	}
}

// differs reports whether text has the field, with another value than want.
func differs(text, field, want string) bool {
	for word := range strings.FieldsSeq(text) {
		if value, found := strings.CutPrefix(word, field); found {
			return value != want
		}
	}
	return false
}
