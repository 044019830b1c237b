package redlockprom

import (
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/redquorum/go-redlock/redlock"
)

// WithNames gives the metrics about locks a label name, whose value label
// returns for the name of a lock: its kind, say, without the customer's number. A
// lock on several names gets their common label, or "several". Default: an empty
// label, which for Prometheus is none.
//
// Each value costs about 90 time series, so there must be few. After a hundred,
// new ones become "other". label is called for each event, concurrently: it must
// return at once.
func WithNames(label func(name string) string) Option {
	return func(c *Collector) { c.names.label = label }
}

const (
	maxLabels = 100
	several   = "several"
	other     = "other"
)

// reasons are the values of the label reason.
var reasons = map[redlock.LossReason]string{
	redlock.LossExpired: "expired", redlock.LossMaxHold: "max_hold", redlock.LossDeleted: "deleted",
	redlock.LossStolen: "stolen", redlock.LossFoundAtRelease: "found_at_release",
}

// names are the values of the label name, with their time series.
type names struct {
	vectors *vectors
	label   func(string) string // nil: no label

	seen   sync.Map   // *series by label
	making sync.Mutex // held while series are made, which waits for a registry that reads the figures
	made   int        // guarded by making
}

// series are the metrics about the locks of one label.
type series struct {
	acquisitions, shared [len(results)]prometheus.Counter
	renewals             [len(renewalResults)]prometheus.Counter
	releases             [len(releaseResults)]prometheus.Counter
	wait, hold, validity prometheus.Observer
	losses               map[redlock.LossReason]prometheus.Counter
	newerLosses          *prometheus.CounterVec
}

func (s *series) acquired(r result, waited time.Duration, shared bool) {
	s.acquisitions[r].Inc()
	if shared {
		s.shared[r].Inc()
	}
	s.wait.Observe(waited.Seconds())
}

func (s *series) lost(reason redlock.LossReason, held time.Duration) {
	counter, known := s.losses[reason]
	if !known { // The library may be newer than this adapter.
		counter = s.newerLosses.WithLabelValues(strings.ReplaceAll(string(reason), " ", "_"))
	}
	counter.Inc()
	s.hold.Observe(held.Seconds())
}

// get returns the time series for the names of a lock.
func (n *names) get(locked []string) *series {
	label := text(n.of(locked))
	if s, ok := n.seen.Load(label); ok {
		return s.(*series)
	}

	n.making.Lock()
	defer n.making.Unlock()
	if n.made >= maxLabels {
		label = other
	}
	s, ok := n.seen.Load(label)
	if !ok {
		s = n.vectors.series(label)
		n.seen.Store(label, s)
		n.made++
	}
	return s.(*series)
}

// text returns a value as a label may have it: Prometheus panics at one that is not
// UTF-8. Names of locks and of nodes can be any bytes.
func text(value string) string { return strings.ToValidUTF8(value, "\uFFFD") }

func (n *names) of(locked []string) string {
	if n.label == nil || len(locked) == 0 {
		return ""
	}
	common := n.label(locked[0])
	for _, name := range locked[1:] {
		if n.label(name) != common {
			return several
		}
	}
	return common
}

// series makes the time series of a label, all of them with 0: where nothing
// was, a rate does not see the first that is counted.
func (v *vectors) series(label string) *series {
	s := &series{
		wait:        v.wait.WithLabelValues(label),
		hold:        v.hold.WithLabelValues(label),
		validity:    v.validity.WithLabelValues(label),
		losses:      make(map[redlock.LossReason]prometheus.Counter),
		newerLosses: v.losses.MustCurryWith(prometheus.Labels{"name": label}),
	}

	for i, r := range results {
		s.acquisitions[i] = v.acquisitions.WithLabelValues(label, r)
		s.shared[i] = v.shared.WithLabelValues(label, r)
	}
	for i, r := range renewalResults {
		s.renewals[i] = v.renewals.WithLabelValues(label, r)
	}
	for i, r := range releaseResults {
		s.releases[i] = v.releases.WithLabelValues(label, r)
	}
	for reason, value := range reasons {
		s.losses[reason] = v.losses.WithLabelValues(label, value)
	}
	return s
}
