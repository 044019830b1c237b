package goredis

import (
	"context"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/pool"
)

// failoverAddr is the Addr that go-redis gives a client behind Sentinels.
const failoverAddr = "FailoverClient"

// overdue is the age of a question at which its connection may be dead.
const overdue = time.Second

// follow returns a function that asks the client which server it reaches. A failover client learns
// of a new master from its Sentinels at once, while the old master may go on accepting writes.
//
// The questions must cost the client no connection. go-redis closes one after a timeout, so they wait
// for 15 s whatever the program's own timeout is, unless they would block the only one. And only a failover
// client is made to dial: any other has no server until it does so itself.
//
// The Locker asks up to twice a second while it uses locks. A question can keep running after the
// Locker is closed. Those that hang can block up to two of the client's connections.
func follow(own *redis.Client) pool.MovedFunc {
	// The copy shares the client's connections. A negative timeout turns deadlines off, for connections
	// that refuse them, as through SSH. Zero is no timeout.
	client, o := own, own.Options()
	if min(o.ReadTimeout, o.WriteTimeout) >= 0 && (o.PoolSize > 1 || o.ReadTimeout == 0) {
		client = own.WithTimeout(connpolicy.SlowLimit)
	}

	return rationed(own, func(ctx context.Context, server pool.Identity, remote net.Addr) bool {
		switch {
		case o.Addr != failoverAddr && own.PoolStats().IdleConns == 0:
		case server.Server != 0:
			return differs(client.Info(ctx, "server").Val(), "run_id:", server.RunID)
		case o.Addr == failoverAddr && remote != nil:
			// Users who may not call INFO can usually see the server's end of their own connection.
			info, _ := client.Do(ctx, "CLIENT", "INFO").Text()
			return differs(info, "laddr=", remote.String())
		}
		return false
	})
}

type question struct {
	client     *redis.Client
	runID      string
	repetition int
}

// openQuestions maps each open question to a context that ends when it is answered or overdue. It is
// global, because Lockers share clients, and the redsync adapter may call [Node] for each question.
var openQuestions sync.Map

// rationed makes the questions about a server take turns, since each keeps a connection while that
// server hangs. A large pool allows one beside an overdue one.
func rationed(client *redis.Client, ask pool.MovedFunc) pool.MovedFunc {
	return func(ctx context.Context, server pool.Identity, remote net.Addr) bool {
		due, answered := context.WithTimeout(context.WithoutCancel(ctx), overdue)
		defer answered()

		for q := (question{client, server.RunID, 0}); q.repetition <= min(1, client.Options().PoolSize/8); {
			open, found := openQuestions.LoadOrStore(q, due)
			if !found {
				defer openQuestions.Delete(q)
				return ask(ctx, server, remote)
			}

			<-open.(context.Context).Done()
			if still, _ := openQuestions.Load(q); still == open {
				q.repetition++
			}
		}
		return false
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
