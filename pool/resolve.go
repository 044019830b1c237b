package pool

import (
	"context"
	"net"
	"net/netip"
	"slices"
)

// lookupFunc is the signature of [net.Resolver.LookupNetIP].
type lookupFunc func(ctx context.Context, network, host string) ([]netip.Addr, error)

// movedInDNS returns a [MovedFunc] that resolves the host of a again, or nil if a has no host name.
func movedInDNS(a Address, lookup lookupFunc) MovedFunc {
	host, _, _ := net.SplitHostPort(a.Endpoint)
	if _, err := netip.ParseAddr(host); err == nil || a.Network != "tcp" {
		return nil
	}
	return func(ctx context.Context, _ Identity, remote net.Addr) bool {
		tcp, ok := remote.(*net.TCPAddr)
		if !ok {
			return false
		}
		ips, err := lookup(ctx, "ip", host)
		return err == nil && !slices.ContainsFunc(ips, func(ip netip.Addr) bool { return tcp.IP.Equal(ip.AsSlice()) })
	}
}
