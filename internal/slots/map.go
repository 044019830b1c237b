package slots

import (
	"errors"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
)

// Map is what one member knows of its cluster. It is empty if the member does not tell.
type Map struct {
	Ranges []Range
}

// Range is the slots from First to Last, and their servers.
type Range struct {
	First, Last int
	Members     []Member // the master, then its replicas
}

// Member is a server of a cluster.
type Member struct {
	Endpoint string // host:port
	ID       string // its node id; may be empty
	Alias    string // the host name, or else the IP address, that it announces beside its endpoint
}

// MemberAt returns the member that announces an endpoint, or the zero Member.
func (m Map) MemberAt(endpoint string) Member {
	for _, r := range m.Ranges {
		for _, member := range r.Members {
			if member.Endpoint == endpoint {
				return member
			}
		}
	}
	return Member{}
}

// Equal reports whether two maps give each slot to the same master, and have as many replicas for it.
func (m Map) Equal(other Map) bool {
	return slices.EqualFunc(m.Ranges, other.Ranges, func(a, b Range) bool {
		return a.First == b.First && a.Last == b.Last && a.Members[0] == b.Members[0] && len(a.Members) == len(b.Members)
	})
}

var errMalformed = errors.New("unexpected reply to CLUSTER SLOTS")

// ParseMap reads the reply to CLUSTER SLOTS of the server at the endpoint from.
func ParseMap(reply any, from string) (Map, error) {
	entries, ok := reply.([]any)
	if !ok {
		return Map{}, errMalformed
	}

	var m Map
	covered := int64(0)
	for _, entry := range entries {
		fields, _ := entry.([]any)
		if len(fields) < 3 {
			return Map{}, errMalformed
		}

		first, isFirst := fields[0].(int64)
		last, isLast := fields[1].(int64)
		if covered += last - first + 1; !isFirst || !isLast || first < 0 || last < first || last >= Count || covered > Count {
			return Map{}, errMalformed
		}

		r := Range{First: int(first), Last: int(last)}
		for _, field := range fields[2:] {
			member, ok := parseMember(field, from)
			if !ok {
				break // a server may have no address for a while
			}
			r.Members = append(r.Members, member)
		}
		if len(r.Members) > 0 {
			m.Ranges = append(m.Ranges, r)
		}
	}
	return m, nil
}

func parseMember(reply any, from string) (m Member, ok bool) {
	fields, _ := reply.([]any)
	if len(fields) < 2 {
		return Member{}, false
	}

	host, _ := fields[0].([]byte)
	port, isPort := fields[1].(int64)
	if len(fields) > 2 {
		id, _ := fields[2].([]byte)
		m.ID = string(id)
	}
	if len(fields) > 3 {
		m.Alias = parseAlias(fields[3])
	}

	m.Endpoint, ok = endpoint(string(host), port, from)
	return m, ok && isPort
}

// parseAlias reads a member's further addresses, which are names and values in turn.
func parseAlias(reply any) (alias string) {
	fields, _ := reply.([]any)
	for i := 1; i < len(fields); i += 2 {
		name, _ := fields[i-1].([]byte)
		if value, _ := fields[i].([]byte); string(name) == "hostname" || string(name) == "ip" && alias == "" {
			alias = string(value)
		}
	}
	return alias
}

// endpoint joins a host and a port. An empty host means that of the server that has replied, and so
// does the port 0, which a member announces if it listens only for TLS but its bus does not use that.
func endpoint(host string, port int64, from string) (_ string, ok bool) {
	fromHost, fromPort, _ := net.SplitHostPort(from)
	if host == "" {
		host = fromHost
	}
	if port == 0 {
		port, _ = strconv.ParseInt(fromPort, 10, 32)
	}

	ok = host != "" && host != "?" && port > 0 && port <= math.MaxUint16
	return net.JoinHostPort(strings.ToLower(strings.Trim(host, "[]")), strconv.FormatInt(port, 10)), ok
}

// ErrSameCluster is the permanent failure of a node whose cluster already votes as another node.
var ErrSameCluster = errors.New("the same Redis Cluster")
