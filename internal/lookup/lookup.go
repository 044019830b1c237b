// Package lookup resolves host names so that a new lookup shares nothing with one that hangs.
//
// A [net.Resolver] merges concurrent lookups of a name. If a short outage has lost the query, every
// retry would wait five seconds for it, which costs held locks. The callers bound the number of
// lookups, since each belongs to one attempt to connect, or to one question about a connection.
package lookup

import (
	"context"
	"net"
	"net/netip"
)

// Resolver returns a resolver for one lookup, with the settings that the program has given to
// [net.DefaultResolver].
func Resolver() *net.Resolver {
	shared := net.DefaultResolver
	if shared == nil {
		return new(net.Resolver)
	}
	return &net.Resolver{PreferGo: shared.PreferGo, StrictErrors: shared.StrictErrors, Dial: shared.Dial}
}

// Dial is [net.Dialer.DialContext] with a lookup of its own.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	d := net.Dialer{Resolver: Resolver()}
	return d.DialContext(ctx, network, address)
}

// NetIP is [net.Resolver.LookupNetIP] with a lookup of its own.
func NetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	return Resolver().LookupNetIP(ctx, network, host)
}
