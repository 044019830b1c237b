package slots

import (
	"errors"
	"math"
	"net"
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
	port, _ := fields[1].(int64)
	if len(fields) > 2 {
		id, _ := fields[2].([]byte)
		m.ID = string(id)
	}
	m.Endpoint, ok = endpoint(string(host), port, from)
	return m, ok
}

// endpoint joins a host and a port. An empty host means that of the server that has replied.
func endpoint(host string, port int64, from string) (_ string, ok bool) {
	if host == "" {
		host, _, _ = net.SplitHostPort(from)
	}
	ok = host != "" && host != "?" && port > 0 && port <= math.MaxUint16
	return net.JoinHostPort(strings.ToLower(strings.Trim(host, "[]")), strconv.FormatInt(port, 10)), ok
}

// ErrSameCluster is the permanent failure of a node whose cluster already votes as another node.
var ErrSameCluster = errors.New("the same Redis Cluster")
