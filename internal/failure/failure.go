// Package failure has the errors of connections, and says which of them are permanent. The error replies
// of a server are the matter of package refusal.
package failure

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"syscall"

	"github.com/redquorum/go-redlock/internal/base/sockerr"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/slots"
)

// Package pool exports these errors under the same names.
var (
	ErrTimeout    error = timeoutError{}
	ErrClosed           = errors.New("pool closed")
	ErrOverloaded       = errors.New("too many calls are waiting for this node, for the rate at which its replies arrive")
)

// These are forms of [ErrTimeout]: before there was a connection, and before it was known where to connect.
var (
	ErrConnectTimeout = fmt.Errorf("connecting: %w", ErrTimeout)
	ErrLocateTimeout  = fmt.Errorf("asking the Sentinels for the master: %w", ErrTimeout)
)

// These errors say that the address leads to the wrong kind of server. They are permanent.
var (
	ErrSentinel     = errors.New("the server is a Sentinel, which holds no locks")
	ErrNoCluster    = errors.New("the address lists several servers, but this one belongs to no Redis Cluster")
	ErrKeyless      = errors.New("the proxy closes the connection at commands without a key")
	ErrSeveralNames = errors.New("a lock on several names cannot work through a proxy that may keep them on different servers; " + refusal.BypassProxy)
	ErrShardedGuard = fmt.Errorf("%w behind %w", refusal.ErrNoGuard, refusal.ErrSharded)
)

// ErrNoTimeouts is the permanent error for a redigo connection that lacks ConnWithTimeout.
var ErrNoTimeouts = errors.New("the pool's connections lack redis.ConnWithTimeout: embed that interface in your wrapper, " +
	"or pass addresses to redlock.New; if the wrapper changes keys, see redlock.NewWithPools first")

type timeoutError struct{}

func (timeoutError) Error() string   { return "no reply within the node timeout" }
func (timeoutError) Timeout() bool   { return true }
func (timeoutError) Temporary() bool { return true }

// Normalise returns the same error for all forms of a timeout: of a context, or of the connection.
func Normalise(err error) error {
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

// permanentAlerts are the TLS alerts with which a server refuses the client's certificate or parameters
// (RFC 8446, section 6.2). Package tls has another type for them, with the same texts, and keeps it to
// itself.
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
		alert     = RemoteAlert(err)    // the other side refuses us
	)
	switch {
	case refusal.IsTransient(err):
		return false
	case errors.As(err, &untrusted), errors.As(err, &plain), errors.Is(err, ErrSentinel), errors.Is(err, refusal.ErrNoGuard), errors.Is(err, slots.ErrSameCluster),
		errors.Is(err, ErrKeyless), errors.Is(err, ErrSeveralNames), errors.Is(err, ErrNoCluster), errors.Is(err, ErrNoTimeouts),
		errors.Is(err, refusal.ErrSharded), errors.Is(err, ErrOtherDatabase):
		return true
	case errors.Is(err, refusal.ErrNoRestartGuard) && !refusal.IsReply(err): // A reply, such as LOADING, speaks for itself.
		return true
	case alert != nil:
		return slices.ContainsFunc(permanentAlerts, func(a tls.AlertError) bool { return a.Error() == alert.Error() })
	}
	return refusal.Of(err).Permanent()
}

// RemoteAlert returns the TLS alert with which the server has ended a connection, or nil.
func RemoteAlert(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return op.Err
	}
	return nil
}

// WithHint adds a hint to err, unless the hint is empty.
func WithHint(err error, hint string) error {
	if hint == "" {
		return err
	}
	return fmt.Errorf("%w (%s)", err, hint)
}

// HungUp reports whether the server has closed or reset the connection.
func HungUp(err error) bool {
	return errors.Is(err, io.EOF) || sockerr.Reset(err) || errors.Is(err, syscall.EPIPE)
}

// ErrOtherDatabase is the refusal of a go-redis client whose own connections leave the database that the Locker would use.
var ErrOtherDatabase = errors.New("the client's OnConnect selects another database")
