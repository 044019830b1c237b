package redlockprom

import (
	"cmp"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"regexp"
	"strings"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/compat"
	"github.com/redquorum/go-redlock/pool"
)

// kind is why a node did not do what it was asked to.
type kind uint8

const (
	kindTimeout kind = iota
	kindUnreachable
	kindTLS
	kindQuarantined
	kindOverloaded
	kindReadonly
	kindOOM
	kindMisconf
	kindNoReplicas
	kindLoading
	kindBusy
	kindDenied
	kindCluster
	kindWrongType
	kindAnswer
	kindOther
)

// The last are other errors that the server answered, and the rest.
var kinds = [...]string{
	"timeout", "unreachable", "tls", "quarantined", "overloaded", "readonly", "oom", "misconf", "noreplicas", "loading", "busy",
	"denied", "cluster", "wrongtype", "answer", "other",
}

// codes are the beginnings of answers, which may follow the generic code ERR.
var codes = []struct {
	prefix string
	kind   kind
}{
	{"READONLY", kindReadonly},
	{"OOM", kindOOM},
	{"Out of memory", kindOOM},
	{"MISCONF", kindMisconf},
	{"NOREPLICAS", kindNoReplicas},
	{"LOADING", kindLoading},
	{"BUSY", kindBusy},
	{"WRONGTYPE", kindWrongType},
	{"NOAUTH", kindDenied},
	{"WRONGPASS", kindDenied},
	{"DENIED", kindDenied},
	{"NOPERM", kindDenied},
	{"The user executing the script", kindDenied}, // ACL, from within a script
	{"ACL failure in script", kindDenied},         // the same, since 7.2
	{"MOVED", kindCluster},
	{"ASK ", kindCluster},
	{"TRYAGAIN", kindCluster},
	{"the same Redis Cluster", kindCluster},
	{"CROSSSLOT", kindCluster},
	{"CLUSTERDOWN", kindCluster},
	{"Script attempted to ", kindCluster},
	{"Lua script attempted to ", kindCluster},
	{"Attempted to access a non local key", kindCluster},
	{"Unable to execute command", kindCluster},
	{"Can not execute a write command", kindCluster},
	{"Can not execute a command", kindCluster},
}

func (k kind) refusesWrites() bool {
	return k == kindReadonly || k == kindOOM || k == kindMisconf || k == kindNoReplicas
}

// disables reports whether a node that replies with this error grants no lock at all. WRONGTYPE is about one
// name. Failures of the connection are left out, because [redlock.NodeChanged] reports them. It does not
// report a guard that cannot verify its server, since the connection in use stays open.
func disables(err error) bool {
	if compat.WhyUnverified(err) != nil {
		return true
	}
	k := kindOf(err)
	return k >= kindReadonly && k <= kindAnswer && k != kindWrongType && !aboutOneLock.MatchString(err.Error())
}

// aboutOneLock matches the refusals of a cluster that grants other locks meanwhile.
var aboutOneLock = regexp.MustCompile(`\b(ASK|TRYAGAIN|CROSSSLOT|non local|a slot being|Unable to execute) `)

// kindOf sorts the cause of a vote.
func kindOf(err error) kind {
	err = cmp.Or(compat.WhyUnverified(err), err)
	var answer redis.Error
	var network net.Error
	switch {
	case errors.Is(err, pool.ErrTimeout):
		return kindTimeout
	case errors.Is(err, pool.ErrRestarted):
		return kindQuarantined
	case errors.Is(err, pool.ErrOverloaded):
		return kindOverloaded
	}
	text := strings.ReplaceAll(": "+err.Error(), ": ERR ", ": ")
	for _, code := range codes {
		if strings.Contains(text, ": "+code.prefix) {
			return code.kind
		}
	}
	switch {
	case errors.As(err, &answer):
		return kindAnswer
	case errors.As(err, new(*tls.CertificateVerificationError)), errors.As(err, new(tls.RecordHeaderError)),
		errors.As(err, &network) && pool.Permanent(err): // a TLS alert
		return kindTLS
	case errors.As(err, &network), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed):
		return kindUnreachable
	}
	return kindOther
}
