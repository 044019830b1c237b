package goredis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/redquorum/go-redlock/internal/failure"
	"github.com/redquorum/go-redlock/pool"
)

// inDatabaseOf returns a dialer that fails if the client's OnConnect selects another database than its option DB.
// The Locker would not exclude the locks that the program takes through that client.
//
// Only the server can tell what the hook has done, so the first dial asks it through the client. A server that refuses
// CLIENT INFO leaves the mistake unnoticed.
func inDatabaseOf(client redis.UniversalClient, database int, dial pool.DialFunc) pool.DialFunc {
	var agrees atomic.Bool
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !agrees.Load() {
			info, err := client.Do(ctx, "CLIENT", "INFO").Text()
			if _, refused := errors.AsType[redis.Error](err); err != nil && !refused && !errors.Is(err, redis.ErrClosed) {
				return nil, err
			}
			if differs(info, "db=", strconv.Itoa(database)) {
				return nil, fmt.Errorf("%w than its option DB, which is %d; set DB instead", failure.ErrOtherDatabase, database)
			}
			agrees.Store(true)
		}
		return dial(ctx, network, addr)
	}
}
