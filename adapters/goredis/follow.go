package goredis

import (
	"context"
	"net"
	"strings"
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

// differs reports whether text has the field, with another value than want.
func differs(text, field, want string) bool {
	for word := range strings.FieldsSeq(text) {
		if value, found := strings.CutPrefix(word, field); found {
			return value != want
		}
	}
	return false
}
