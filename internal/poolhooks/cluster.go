package poolhooks

import (
	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/decide/topology"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/slots"
)

// DoFunc sends a command and returns its reply.
type DoFunc func(command string, args ...any) (any, error)

// AskCluster asks the server at an endpoint for its slot map and its id. It returns an error only
// if the connection has failed, or the server cannot tell for now.
func AskCluster(do DoFunc, endpoint string) (topology.Server, error) {
	reply, err := do("CLUSTER", "SLOTS")
	s, err := ReadMap(reply, err, endpoint)
	if err == nil && s.Clustered {
		s.NodeID, err = AskNodeID(do)
	}
	return s, err
}

// ReadMap returns what the outcome of CLUSTER SLOTS shows of the server at an endpoint.
func ReadMap(reply any, err error, endpoint string) (topology.Server, error) {
	switch kind := refusal.Of(err); {
	case err == nil:
		m, malformed := slots.ParseMap(reply, endpoint)
		return topology.Server{Clustered: malformed == nil, Map: m}, nil
	case kind == refusal.None, kind == refusal.Busy, kind == refusal.LoggedOut:
		return topology.Server{}, err
	default:
		return topology.Server{HidesMap: kind == refusal.Forbidden}, nil
	}
}

// AskNodeID returns the id of a cluster member. It is empty if the server refuses to tell.
func AskNodeID(do DoFunc) (string, error) {
	reply, err := do("CLUSTER", "MYID")
	if err != nil && !refusal.IsReply(err) {
		return "", err
	}
	id, _ := redis.String(reply, nil)
	return id, nil
}
