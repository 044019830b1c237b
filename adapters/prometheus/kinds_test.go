package redlockprom_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/internal/decide/topology"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

func TestEveryCauseHasItsKind(t *testing.T) {
	for _, example := range []struct {
		err  error
		kind string
	}{
		{pool.ErrTimeout, "timeout"},
		{fmt.Errorf("node is suspect: %w", pool.ErrTimeout), "timeout"},
		{refusal.UnverifiedError{Cause: topology.ErrNoAnswer, Timeout: pool.ErrTimeout}, "timeout"},
		{fmt.Errorf("no Sentinel named the master: %w", topology.ErrNoAnswer), "timeout"},
		{pool.ErrRestarted, "quarantined"},
		{pool.ErrOverloaded, "overloaded"},
		{slots.ErrSameCluster, "cluster"},
		{net.ErrClosed, "unreachable"},
		{io.EOF, "unreachable"},
		{&net.OpError{Op: "dial", Err: errors.New("connection refused")}, "unreachable"},
		{fmt.Errorf("TLS: %w", &tls.CertificateVerificationError{Err: errors.New("expired")}), "tls"},
		{fmt.Errorf("TLS: %w", &net.OpError{Op: "remote error", Err: tls.AlertError(42)}), "tls"},
		{redis.Error("READONLY You can't write"), "readonly"},
		{redis.Error("OOM command not allowed"), "oom"},
		{redis.Error("MISCONF Redis is configured"), "misconf"},
		{redis.Error("NOREPLICAS Not enough good replicas"), "noreplicas"},
		{redis.Error("LOADING Redis is loading"), "loading"},
		{redis.Error("BUSY Redis is busy"), "busy"},
		{redis.Error("WRONGTYPE Operation against"), "wrongtype"},
		{redis.Error("NOAUTH Authentication required."), "denied"},
		{redis.Error("WRONGPASS invalid username"), "denied"},
		{redis.Error("DENIED Redis is running in protected mode"), "denied"},
		{redis.Error("NOPERM this user"), "denied"},
		{redis.Error("ERR ACL failure in script: no"), "denied"},
		{redis.Error("The user executing the script can't run this command or subcommand"), "denied"},
		{errors.New("acquire: READONLY You can't write"), "readonly"},
		{errors.New("READONLY You can't write"), "readonly"},
		{redis.Error("MOVED 1234 10.0.0.1:6379"), "cluster"},
		{redis.Error("ERR max number of clients reached"), "answer"},
		{errors.New("ASK 1 127.0.0.1:1"), "cluster"},
		{errors.New("TRYAGAIN Multiple keys"), "cluster"},
		{redis.Error("ERR Out of memory"), "oom"},
		{errors.New("what else"), "other"},
	} {
		c, read := newCollector(t)
		c.Observe(t.Context(), redlock.RenewDone{Names: []string{"a"}, Votes: []redlock.NodeError{{Addr: "n", Vote: redlock.VoteUnknown, Err: example.err}}})
		assert.InDelta(t, 1, read.value("redlock_node_errors_total{kind="+example.kind+",node=n}"), 0, "%v", example.err)
	}
}

func TestEveryWordingOfAReplyHasItsReleasedKind(t *testing.T) {
	labels := map[refusal.Kind][]string{
		refusal.ReadOnly: {"readonly"}, refusal.Busy: {"loading", "busy"}, refusal.Unwritable: {"oom", "misconf", "noreplicas"},
		refusal.LoggedOut: {"denied"}, refusal.Forbidden: {"denied"}, refusal.Misconfigured: {"denied", "answer"},
		refusal.WrongType: {"wrongtype"}, refusal.Moved: {"cluster"}, refusal.Ask: {"cluster"}, refusal.TryAgain: {"cluster"},
		refusal.Interrupted: {"cluster"}, refusal.ClusterDown: {"cluster"}, refusal.CrossSlot: {"cluster"},
	}
	for wording, kind := range refusal.Wordings() {
		want, known := labels[kind]
		if !known {
			want = []string{"answer"}
		}
		for _, prelude := range []string{"", "ERR "} {
			c, read := newCollector(t)
			vote := redlock.NodeError{Addr: "n", Vote: redlock.VoteFailed, Err: redis.Error(prelude + wording)}
			c.Observe(t.Context(), redlock.RenewDone{Names: []string{"a"}, Votes: []redlock.NodeError{vote}})
			counted := 0.0
			for _, label := range want {
				counted += read.value("redlock_node_errors_total{kind=" + label + ",node=n}")
			}
			assert.InDelta(t, 1, counted, 0, "%v", vote.Err)
		}
	}
}
