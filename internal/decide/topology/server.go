package topology

import (
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/slots"
)

// maxWitnesses bounds the connections that one poll or census can make us open.
const maxWitnesses = 64

// Server is what a server has shown of itself on one connection.
type Server struct {
	RunID  string        // empty if unknown
	Uptime time.Duration // 0 if unknown

	Clustered bool      // it runs in cluster mode
	NodeID    string    // its id in that cluster; empty if unknown
	Map       slots.Map // empty if no slot has an owner, or with HidesMap
	HidesMap  bool      // an ACL denies CLUSTER SLOTS
}

func (s Server) hasMap() bool { return len(s.Map.Ranges) > 0 }

// A Way is one address at which a server may be reached.
type Way struct {
	Endpoint string
	// Names are those for which its certificate may be, the likeliest first. Without any, that is
	// the host of the endpoint.
	Names []string
	// NodeID, unless it is empty, is the cluster member that must answer there. The address may
	// belong to a load balancer.
	NodeID string
}

func hostOf(endpoint string) string {
	host, _, _ := net.SplitHostPort(endpoint)
	return host
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && (ip.IsLoopback() || ip.IsUnspecified())
}

// isName reports whether a host is looked up, and so can be pointed at other servers.
func isName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && host != ""
}

// seenFrom returns an endpoint that a witness has announced, with the witness's host in place of a
// loopback host.
func seenFrom(witness, announced string) string {
	host, port, _ := net.SplitHostPort(announced)
	if origin := hostOf(witness); isLoopback(host) && origin != "" && !isLoopback(origin) {
		return net.JoinHostPort(origin, port)
	}
	return announced
}

// wayTo returns the way to a witness. A service that announces IP addresses usually has a
// certificate for the name that its users are given, so that name comes first.
func wayTo(endpoint, alias string, listed []string) Way {
	var names []string
	if first := hostOf(listed[0]); isName(first) && !isName(hostOf(endpoint)) {
		names = append(names, first)
	}
	names = appendNew(appendNew(names, hostOf(endpoint)), alias)
	for _, other := range listed[:min(len(listed), maxWitnesses)] {
		if isName(hostOf(other)) {
			names = appendNew(names, hostOf(other))
		}
	}
	return Way{Endpoint: endpoint, Names: names}
}

// appendNew appends s unless it is empty or there already.
func appendNew(list []string, s string) []string {
	if s == "" || slices.Contains(list, s) {
		return list
	}
	return append(list, s)
}
