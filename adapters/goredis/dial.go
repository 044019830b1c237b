package goredis

import (
	"context"
	"crypto/tls"
	"net"
	"reflect"
	"runtime"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redquorum/go-redlock/internal/compat"
	"github.com/redquorum/go-redlock/pool"
)

// defaultDialer connects as go-redis does by default, but repeats a DNS lookup that hangs.
func defaultDialer(timeout time.Duration, config *tls.Config) pool.DialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		return compat.DialWith(ctx, func(ctx context.Context, plain *net.Dialer) (net.Conn, error) {
			plain.Timeout = max(timeout, 0)
			if config == nil {
				return plain.DialContext(ctx, network, addr)
			}
			encrypted := tls.Dialer{NetDialer: plain, Config: config}
			return encrypted.DialContext(ctx, network, addr)
		})
	}
}

// hasOwnDialer reports whether the program may have set the dialer. go-redis fills an empty field
// in, so only the function's name tells. A name that this does not know counts as the program's,
// as does the result of its own call of redis.NewDialer, which may have other settings.
func hasOwnDialer(o *redis.Options) bool {
	if o.Dialer == nil {
		return false
	}
	name := runtime.FuncForPC(reflect.ValueOf(o.Dialer).Pointer()).Name()
	return !strings.HasPrefix(name, "github.com/redis/go-redis/v9.(*Options).init.")
}

// keepAlive finds a dead connection within 30 seconds. go-redis sends its first probe after 30 seconds
// or five minutes, depending on its version.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}

// dialer is that of the client. The endpoint own stands for the client's address; any other is a
// member of its cluster.
func dialer(o *redis.Options, own string) pool.DialFunc {
	dial := o.Dialer
	if !hasOwnDialer(o) {
		dial = defaultDialer(o.DialTimeout, o.TLSConfig)
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == own {
			network, addr = o.Network, o.Addr
		}
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err // conn may be a nil *tls.Conn
		}
		below := conn
		if encrypted, ok := conn.(*tls.Conn); ok {
			below = encrypted.NetConn()
		}
		if tcp, ok := below.(*net.TCPConn); ok {
			_ = tcp.SetKeepAliveConfig(keepAlive) // not every system has all of it
		}
		return conn, nil
	}
}
