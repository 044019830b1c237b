package redlockotel

import (
	"context"
	"errors"
	"strings"
	"sync"

	"go.opentelemetry.io/otel/attribute"

	"github.com/redquorum/go-redlock/redlock"
)

const (
	keyLocker       attribute.Key = "redlock.locker"
	keyName         attribute.Key = "redlock.name"
	keyNames        attribute.Key = "redlock.names"
	keyShared       attribute.Key = "redlock.shared"
	keyResult       attribute.Key = "redlock.result"
	keyReason       attribute.Key = "redlock.reason"
	keyFencingToken attribute.Key = "redlock.fencing_token"
	keyOperation    attribute.Key = "redlock.operation"
	keyNode         attribute.Key = "redlock.node"
	keyVote         attribute.Key = "redlock.vote"
	keyErrorType    attribute.Key = "error.type" // OpenTelemetry's semantic conventions define it.
)

// result is how an operation has ended.
type result string

const (
	acquired result = "acquired"
	renewed  result = "renewed"
	released result = "released"
	taken    result = "taken"
	noQuorum result = "no_quorum"
	canceled result = "canceled"
	lost     result = "lost"
	closed   result = "closed"
	failed   result = "error"
	deleted  result = "deleted"
	expired  result = "expired"
)

// resultOf sorts an error, which can be of several kinds. A loss may be caused by a missing quorum,
// and a wait that its context has ended also says what the last attempt met.
func resultOf(err error, success result) result {
	switch {
	case err == nil:
		return success
	case errors.Is(err, redlock.ErrLost):
		return lost
	case errors.Is(err, redlock.ErrNoQuorum):
		return noQuorum
	case errors.Is(err, redlock.ErrTaken):
		return taken
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return canceled
	case errors.Is(err, redlock.ErrClosed):
		return closed
	}
	return failed
}

func (r result) attribute() attribute.KeyValue { return keyResult.String(string(r)) }

// isFailure reports whether something is wrong. Contention and shutdown are normal.
func (r result) isFailure() bool { return r == noQuorum || r == lost || r == failed }

// errorType returns the attribute by which backends recognise a failure, or none for another result.
func (r result) errorType() []attribute.KeyValue {
	if !r.isFailure() {
		return nil
	}
	return []attribute.KeyValue{keyErrorType.String(string(r))}
}

// reasonOf spells a reason as adapters/prometheus does.
func reasonOf(r redlock.LossReason) attribute.KeyValue {
	if r == redlock.LossMaxHold {
		return keyReason.String("max_hold")
	}
	return keyReason.String(strings.ReplaceAll(string(r), " ", "_"))
}

// text returns valid UTF-8. Names can be any bytes, and OTLP cannot encode a batch that has others.
func text(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// maxLabels bounds the number of time series, whatever the function of WithNames returns.
const maxLabels = 100

// labels are the values of the attribute redlock.name.
type labels struct {
	label func(name string) string // It is nil without WithNames.

	mu   sync.Mutex // It guards seen.
	seen map[string]bool
}

// of returns the attribute for the names of a lock, or none.
func (l *labels) of(names []string) []attribute.KeyValue {
	if l.label == nil || len(names) == 0 {
		return nil
	}

	value := l.label(names[0])
	for _, name := range names[1:] {
		if l.label(name) != value {
			value = "several"
			break
		}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.seen[value] && len(l.seen) >= maxLabels {
		value = "other"
	}
	l.seen[value] = true
	return []attribute.KeyValue{keyName.String(text(value))}
}
