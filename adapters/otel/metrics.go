package redlockotel

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

// These bounds, in seconds, are those of adapters/prometheus. The SDK's own are for milliseconds.
var (
	shortTimes = []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60}
	longTimes  = []float64{.001, .01, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 300, 1800, 3600, 6 * 3600}
)

type metrics struct {
	own        attribute.KeyValue
	labels     labels
	locker     atomic.Pointer[redlock.Locker]
	unregister func() error

	acquisitions, attempts, renewals, releases, losses, votes, cleanups, differ metric.Int64Counter
	wait, hold, validity, operation                                             metric.Float64Histogram
	pending, up, quarantined                                                    metric.Int64ObservableGauge

	mu    sync.Mutex // It guards nodes.
	nodes map[string]health
}

// health is what events have said about a node.
type health struct {
	down          bool
	quarantineEnd time.Time
}

func newMetrics(meter metric.Meter, own attribute.KeyValue, label func(string) string) (*metrics, error) {
	var errs []error
	counter := func(name, unit, description string) metric.Int64Counter {
		c, err := meter.Int64Counter(name, metric.WithUnit(unit), metric.WithDescription(description))
		errs = append(errs, err)
		return c
	}
	histogram := func(name string, bounds []float64, description string) metric.Float64Histogram {
		h, err := meter.Float64Histogram(name, metric.WithUnit("s"), metric.WithDescription(description), metric.WithExplicitBucketBoundaries(bounds...))
		errs = append(errs, err)
		return h
	}
	gauge := func(name, description string) metric.Int64ObservableGauge {
		g, err := meter.Int64ObservableGauge(name, metric.WithDescription(description))
		errs = append(errs, err)
		return g
	}

	// Exported to Prometheus, most of these metrics get the name of one in adapters/prometheus. Their
	// descriptions must be equal, because a registry fails the scrape if a name has two help texts.
	m := &metrics{
		own: own, labels: labels{label: label, seen: map[string]bool{}}, nodes: map[string]health{},

		acquisitions: counter("redlock.acquisitions", "{call}", "Calls that acquire a lock, by result."),
		attempts:     counter("redlock.attempts", "{attempt}", "Attempts to acquire a lock, by result."),
		renewals:     counter("redlock.renewals", "{renewal}", "Renewals, by result."),
		releases:     counter("redlock.releases", "{release}", "Releases, by result."),
		losses:       counter("redlock.locks.lost", "{lock}", "Locks that ended before they were released."),
		votes:        counter("redlock.votes", "{vote}", "Votes of nodes when the result was certain."),
		cleanups:     counter("redlock.cleanups", "{cleanup}", "Cleanups that ended: the keys were deleted, or expired."),
		differ:       counter("redlock.nodes.differ", "{refusal}", "Refusals by a holder that has another number of nodes, so that a lock can have two holders."),
		wait:         histogram("redlock.wait.duration", shortTimes, "How long calls that acquire a lock took, with any result."),
		hold:         histogram("redlock.hold.duration", longTimes, "How long locks were held, until released or lost."),
		validity:     histogram("redlock.release.validity", longTimes, "Validity left when a lock was released."),
		operation:    histogram("redlock.operation.duration", shortTimes, "Time from the first command until the result was certain."),
		pending:      gauge("redlock.cleanups.pending", "Ended locks and failed attempts whose keys are still to be deleted on some node."),
		up:           gauge("redlock.node.up", "0 if calls to the node fail at once."),
		quarantined:  gauge("redlock.node.quarantined", "1 if the guard keeps the node from granting locks."),
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}

	registration, err := meter.RegisterCallback(m.collect, m.pending, m.up, m.quarantined)
	if err != nil {
		return nil, err
	}
	m.unregister = sync.OnceValue(registration.Unregister)
	return m, nil
}

func (m *metrics) observe(ctx context.Context, e redlock.Event) {
	switch e := e.(type) {
	case redlock.Attempted:
		r := resultOf(e.Err, acquired)
		m.attempts.Add(ctx, 1, m.with(nil, r.attribute()))
		m.voted(ctx, "acquire", r, e.Took, e.Votes)
	case redlock.AcquireDone:
		name, r := m.labels.of(e.Names), resultOf(e.Err, acquired)
		m.acquisitions.Add(ctx, 1, m.with(name, keyShared.Bool(e.Shared), r.attribute()))
		m.wait.Record(ctx, e.Waited.Seconds(), m.with(name, r.errorType()...))
	case redlock.RenewDone:
		r := resultOf(e.Err, renewed)
		m.renewals.Add(ctx, 1, m.with(m.labels.of(e.Names), r.attribute()))
		m.voted(ctx, "renew", r, e.Took, e.Votes)
	case redlock.Lost:
		name := m.labels.of(e.Names)
		m.losses.Add(ctx, 1, m.with(name, reasonOf(e.Reason)))
		m.hold.Record(ctx, e.Held.Seconds(), m.with(name, lost.errorType()...))
	case redlock.ReleaseDone:
		name, r := m.labels.of(e.Names), resultOf(e.Err, released)
		m.releases.Add(ctx, 1, m.with(name, r.attribute()))
		if endsHold(e) {
			m.hold.Record(ctx, e.Held.Seconds(), m.with(name, r.errorType()...))
		}
		if e.Validity > 0 {
			m.validity.Record(ctx, e.Validity.Seconds(), m.with(name))
		}
		m.voted(ctx, "release", r, e.Took, e.Votes)
	case redlock.CleanedUp:
		r := expired
		if e.Deleted {
			r = deleted
		}
		m.cleanups.Add(ctx, 1, m.with(nil, keyNode.String(text(e.Node)), r.attribute()))
	case redlock.NodesDiffer:
		m.differ.Add(ctx, 1, m.with(nil))
	case redlock.NodeChanged:
		m.changed(e)
	}
}

// with returns the attributes of a measurement. name is nil unless that is about a lock.
func (m *metrics) with(name []attribute.KeyValue, more ...attribute.KeyValue) metric.MeasurementOption {
	return metric.WithAttributeSet(attribute.NewSet(slices.Concat([]attribute.KeyValue{m.own}, name, more)...))
}

func (m *metrics) voted(ctx context.Context, operation string, r result, took time.Duration, votes []redlock.NodeError) {
	m.operation.Record(ctx, took.Seconds(), m.with(nil, append(r.errorType(), keyOperation.String(operation))...))
	for _, v := range votes {
		m.votes.Add(ctx, 1, m.with(nil, keyNode.String(text(v.Addr)), keyVote.String(v.Vote.String())))
	}
}

func (m *metrics) changed(e redlock.NodeChanged) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.nodes[e.Node]
	switch e.Kind {
	case pool.Quarantined:
		h.quarantineEnd = time.Now().Add(e.For)
	case pool.Connected, pool.Failed:
		h.down = e.Kind == pool.Failed
	}
	m.nodes[e.Node] = h
}

// collect reports the gauges.
func (m *metrics) collect(_ context.Context, o metric.Observer) error {
	if l := m.locker.Load(); l != nil {
		o.ObserveInt64(m.pending, int64(l.CleanupsPending()), m.with(nil))
	}

	m.mu.Lock()
	nodes := maps.Clone(m.nodes)
	m.mu.Unlock()
	for addr, h := range nodes {
		node := m.with(nil, keyNode.String(text(addr)))
		o.ObserveInt64(m.up, oneIf(!h.down), node)
		o.ObserveInt64(m.quarantined, oneIf(time.Now().Before(h.quarantineEnd)), node)
	}
	return nil
}

func oneIf(yes bool) int64 {
	if yes {
		return 1
	}
	return 0
}
