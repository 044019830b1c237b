package node

import (
	"cmp"
	"errors"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/topology"
	"github.com/redquorum/go-redlock/pool"
)

var errMalformed = errors.New("malformed reply to SENTINEL")

// introduction is what is asked of a Sentinel only once on each connection.
type introduction struct {
	id, process string
	hidesPeers  bool // It has refused SENTINEL SENTINELS, and would log each further refusal.
}

// refused reports whether a server has replied with an error, so that the connection still works.
func refused(err error) bool { return refusal.Of(err) != refusal.None }

// introduce asks a Sentinel who it is. A refusal leaves that unknown.
func introduce(conn redis.Conn) (in introduction, err error) {
	if in.id, err = redis.String(conn.Do("SENTINEL", "MYID")); !refused(err) {
		return in, err
	}
	text, err := redis.String(conn.Do("INFO", "server"))
	if refused(err) {
		return in, nil
	}
	in.process = info.Parse(text)["run_id"]
	return in, err
}

// report asks for the master and the peers, in one round trip. Until the end of a failover, the
// Sentinel that leads it shows the new epoch with the old server in MASTER. So the address is read
// separately and later, and is never older than the epoch.
func (in *introduction) report(conn redis.Conn, name string) (topology.Report, error) {
	err := cmp.Or(conn.Send("SENTINEL", "MASTER", name), conn.Send("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name))
	if !in.hidesPeers {
		err = cmp.Or(err, conn.Send("SENTINEL", "SENTINELS", name))
	}
	if err = cmp.Or(err, conn.Flush()); err != nil {
		return topology.Report{}, err
	}
	fields, err := redis.StringMap(conn.Receive())
	if err != nil {
		return topology.Report{}, err
	}
	addr, err := redis.Strings(conn.Receive())
	if err != nil {
		return topology.Report{}, err
	}
	r, err := parseMaster(fields, addr)
	if r.ID, r.Process = in.id, in.process; err != nil || in.hidesPeers {
		return r, err
	}
	peers, err := redis.Values(conn.Receive())
	if in.hidesPeers = refused(err); in.hidesPeers {
		return r, nil
	}
	for _, peer := range peers {
		fields, _ := redis.StringMap(peer, nil)
		r.Peers = append(r.Peers, topology.Peer{ID: fields["runid"], Endpoint: endpointOf(fields["ip"], fields["port"])})
	}
	return r, err
}

func parseMaster(fields info.Fields, addr []string) (topology.Report, error) {
	epoch, err := strconv.ParseUint(fields["config-epoch"], 10, 64)
	if err != nil || len(addr) != 2 || endpointOf(addr[0], addr[1]) == "" {
		return topology.Report{}, errMalformed
	}
	number := func(name string) int {
		n, _ := strconv.ParseUint(fields[name], 10, 30)
		return int(n)
	}
	claim := topology.Claim{Endpoint: endpointOf(addr[0], addr[1]), Epoch: epoch}
	if claim.Endpoint == endpointOf(fields["ip"], fields["port"]) && strings.Trim(fields["runid"], "0") != "" {
		claim.RunID, claim.RunIDAge = fields["runid"], time.Duration(number("info-refresh"))*time.Millisecond
	}
	down := strings.Contains(fields["flags"], "s_down")
	return topology.Report{Master: claim, MasterDown: down, Quorum: number("quorum"), Others: number("num-other-sentinels")}, nil
}

// endpointOf returns "" unless host and port can be dialled.
func endpointOf(host, port string) string {
	const maxHost = 255
	if len(host) > maxHost || strings.Contains(host+port, "/") {
		return ""
	}
	a, _ := pool.ParseAddress(net.JoinHostPort(host, port))
	return a.Endpoint
}
