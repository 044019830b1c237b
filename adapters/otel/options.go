package redlockotel

import (
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"
)

// Option is what [New] takes.
type Option func(*settings)

type settings struct {
	tracers trace.TracerProvider
	meters  metric.MeterProvider
	label   func(name string) string
}

// WithTracerProvider sets where spans go. Default: the global provider. For no spans, pass the
// provider of go.opentelemetry.io/otel/trace/noop.
func WithTracerProvider(p trace.TracerProvider) Option {
	return func(s *settings) { s.tracers = p }
}

// WithMeterProvider sets where metrics go. Default: the global provider. For no metrics, pass the
// provider of go.opentelemetry.io/otel/metric/noop.
func WithMeterProvider(p metric.MeterProvider) Option {
	return func(s *settings) { s.meters = p }
}

// WithNames gives the metrics about locks the attribute redlock.name, whose value label returns for
// the name of a lock: its kind, say, without the customer's number. A lock on several names gets
// their common label, or "several". Default: no such attribute.
//
// After a hundred values, new ones become "other". label is called concurrently for each event,
// and must return at once.
func WithNames(label func(name string) string) Option {
	return func(s *settings) { s.label = label }
}
