package pool

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/slots"
)

// Causes that this package adds to those of redigo and the network.
var (
	// ErrTimeout is the cause when a node did not answer in time. It is never
	// context.DeadlineExceeded, which always means the caller's own context.
	ErrTimeout error = timeoutError{}
	// ErrClosed is the cause when the pool was closed.
	ErrClosed = errors.New("pool closed")
	// ErrOverloaded is the cause when too many calls are waiting for the node.
	ErrOverloaded = errors.New("too many calls are waiting for this node")
	// ErrRestarted is the cause when the restart guard keeps a node from granting locks.
	ErrRestarted = errors.New("restart guard: the node may have forgotten locks, and grants none yet")
	// ErrUnwanted is the cause when a call was not sent because its operation had ended.
	ErrUnwanted = errors.New("outcome was certain before the call was sent")
)

type timeoutError struct{}

func (timeoutError) Error() string   { return "no reply within the node timeout" }
func (timeoutError) Timeout() bool   { return true }
func (timeoutError) Temporary() bool { return true }

var (
	errNoConnection  = errors.New("the dialer returned neither a connection nor an error")
	errNoCredentials = errors.New("no credentials")
	errNoCluster     = errors.New("the address lists several servers, but this one belongs to no Redis Cluster")
	errSentinel      = errors.New("the server is a Sentinel, which holds no locks")
)

// errConnectTimeout is ErrTimeout before there was a connection.
var errConnectTimeout = fmt.Errorf("connecting: %w", ErrTimeout)

// errTLSTimeout is ErrTimeout during the TLS handshake, which a server without TLS may never answer.
var errTLSTimeout = fmt.Errorf("connecting: TLS handshake: %w (check whether the port uses TLS)", ErrTimeout)

// connectTimeout returns the error for calls that time out while the pool connects.
func (p *Pool) connectTimeout() error {
	if p.tlsHandshakes.Load() > 0 {
		return errTLSTimeout
	}
	return errConnectTimeout
}

// hintAtTLSLocked adds a hint if a server that has never replied closes a connection without TLS.
func (p *Pool) hintAtTLSLocked(err error) error {
	if hungUp(err) && p.config.TLS == nil && p.connects == 0 {
		return fmt.Errorf("%w (check whether the server wants TLS)", err)
	}
	return err
}

// normalise returns the same error for all forms of a timeout: of a context, or of the connection.
func normalise(err error) error {
	var network net.Error
	switch {
	case errors.Is(err, context.Canceled):
		// It is about a context of the dialer's. It is not wrapped, or callers would take it for theirs.
		return errors.New("cancelled by the dialer: " + err.Error())
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded),
		errors.As(err, &network) && network.Timeout():
		return ErrTimeout
	}
	return err
}

// permanent are the errors that last until the configuration of the client or of the server is changed.
var permanent = []string{
	"READONLY",    // a replica
	"NOAUTH",      // no password given
	"DENIED",      // protected mode
	"WRONGPASS",   // not this one
	"NOPERM",      // ACL
	"MOVED",       // a cluster node
	"CROSSSLOT",   // likewise
	"CLUSTERDOWN", // likewise
	"NOGUARD",     // the failover guard cannot work
	"WRONGTYPE",   // the name is used by something else
	"ERR unknown command",
	"unsupported command", // Envoy
	"ERR unsupported command",
	"ERR WRONGPASS", // Azure
	"ERR NOAUTH",
	"ERR This instance has Lua scripting support disabled", // Garnet
	"ERR No such master", // a Sentinel
	"ERR invalid password",
	"ERR Client sent AUTH, but no password is set",
	"ERR AUTH <password> called without any password", // the same, since 6.0
	"ERR wrong number of arguments",                   // a user, before 6.0 and in Kvrocks
	"ERR DB index is out of range",
	"ERR invalid DB index",
	"ERR This instance has cluster support enabled",
	"ERR SELECT is not allowed in cluster mode",
	"ERR The user executing the script", // ACL, from within a script
	"The user executing the script",     // the same, before 7.0
	"ERR ACL failure in script",         // the same, since 7.2
}

// permanentAlerts are the TLS alerts with which a server refuses the client's certificate
// or parameters (RFC 8446, section 6.2). Package tls has another type for them, with the same texts, and keeps it to itself.
var permanentAlerts = []tls.AlertError{
	40,                     // handshake_failure
	42, 43, 44, 45, 46, 48, // the certificate: bad, unsupported, revoked, expired, unknown, or its CA
	49,       // access_denied
	70,       // protocol_version
	71,       // insufficient_security
	112,      // unrecognized_name
	116, 120, // certificate_required, no_application_protocol
}

// Permanent reports whether a failure lasts until the configuration is changed. Then trying again is pointless.
func Permanent(err error) bool {
	var (
		untrusted *tls.CertificateVerificationError
		plain     tls.RecordHeaderError // the other side does not speak TLS
		alert     *net.OpError          // the other side refuses us
	)
	switch {
	case errors.As(err, &untrusted), errors.As(err, &plain), errors.Is(err, errSentinel), errors.Is(err, errNoGuard), errors.Is(err, slots.ErrSameCluster),
		errors.Is(err, errKeyless), errors.Is(err, errSeveralNames), errors.Is(err, errNoCluster):
		return true
	case errors.As(err, &alert) && alert.Op == "remote error":
		return slices.ContainsFunc(permanentAlerts, func(a tls.AlertError) bool { return a.Error() == alert.Err.Error() })
	}
	text := replyText(err)
	return slices.ContainsFunc(permanent, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}

// scriptError is what stands before the error of a command that a script called, before Redis 7:
// "ERR Error running script (call to f_…): @user_script:12: @user_script: 12: -READONLY You can't …".
var scriptError = regexp.MustCompile(`^ERR Error running script \(call to \w+\): (@user_script: ?\d+: )+-?`)

// withoutScript returns the error of a node as if no script had called the command.
func withoutScript(err error) error {
	if reply, ok := err.(redis.Error); ok { //nolint:errorlint // it comes from redigo
		return redis.Error(scriptError.ReplaceAllString(string(reply), ""))
	}
	return err
}

// replyText returns the node's error, or "" if err has another cause.
func replyText(err error) string {
	if err == nil {
		return "" // the usual case, and errors.As would allocate
	}
	var reply redis.Error
	_ = errors.As(err, &reply)
	return string(reply)
}

// hasCode reports whether err is a reply with this error code.
func hasCode(err error, code string) bool { return strings.HasPrefix(replyText(err), code) }

func suspectError(cause error) error { return fmt.Errorf("node is suspect: %w", cause) }
