package redlockotel

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.opentelemetry.io/otel"

	"github.com/redquorum/go-redlock/redlock"
)

// scope is the name of the instrumentation.
const scope = "github.com/redquorum/go-redlock/adapters/otel"

// Observer turns the events of one [redlock.Locker] into spans and metrics. It is safe for
// concurrent use. Spans end inside the Locker's calls, so export them with a batching processor.
type Observer struct {
	spans   *spans
	metrics *metrics
}

var _ redlock.Observer = (*Observer)(nil)

// New returns an Observer whose spans and metrics have the attribute redlock.locker with the given
// value. Observers in one program need different values. New returns [redlock.ErrConfig] if an
// option or a provider is nil, and the error of a MeterProvider that refuses an instrument.
func New(locker string, opts ...Option) (*Observer, error) {
	s := settings{tracers: otel.GetTracerProvider(), meters: otel.GetMeterProvider()}
	for i, o := range opts {
		if o == nil {
			return nil, fmt.Errorf("redlockotel: option %d is nil: %w", i+1, redlock.ErrConfig)
		}
		o(&s)
	}
	if s.tracers == nil || s.meters == nil {
		return nil, fmt.Errorf("redlockotel: a provider is nil; pass a noop provider instead: %w", redlock.ErrConfig)
	}

	own := keyLocker.String(text(strings.Clone(locker)))
	m, err := newMetrics(s.meters.Meter(scope), own, s.label)
	if err != nil {
		return nil, fmt.Errorf("redlockotel: %w", err)
	}
	return &Observer{spans: newSpans(s.tracers.Tracer(scope), own), metrics: m}, nil
}

// Track makes the Observer ask l, the Locker that it observes, for what no event tells:
// [redlock.Locker.CleanupsPending].
func (o *Observer) Track(l *redlock.Locker) { o.metrics.locker.Store(l) }

// Observe records an event.
func (o *Observer) Observe(ctx context.Context, e redlock.Event) {
	o.spans.observe(ctx, e)
	o.metrics.observe(ctx, e)
}

// Close records the spans of the locks that were still held when the Locker was closed, for which
// the Locker has no event, and stops reporting the gauges. Call it after closing the Locker. It is
// idempotent.
func (o *Observer) Close() error {
	o.spans.close()
	return o.metrics.unregister()
}

// endsHold reports whether a release is the first event about the end of its lock. Otherwise a Lost
// has reported that end.
func endsHold(e redlock.ReleaseDone) bool { return !errors.Is(e.Err, redlock.ErrLost) }
