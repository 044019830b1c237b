// Package redlockotel reports what a [redlock.Locker] does to OpenTelemetry, as spans and metrics.
// A Locker has connections of its own, so the instrumentation of a go-redis client does not see it.
//
// Make an [Observer] for each Locker. It uses the global providers, unless options name others:
//
//	import redlockotel "github.com/redquorum/go-redlock/adapters/otel"
//
//	observer, err := redlockotel.New("orders")
//	...
//	defer observer.Close() // after locker.Close, and before the providers shut down
//	locker, err := redlock.NewFromEnv(redlock.WithObserver(observer))
//	...
//	defer locker.Close()
//	observer.Track(locker)
//
// To use it beside another observer, such as that of adapters/prometheus, pass
// [redlock.WithObserver] once for each. If both report to Prometheus, see the last section.
//
// # Spans
//
// A lock has two spans. Both are children of the span in the context that was passed to Do, Acquire
// or a similar method. If that context has no span, there are none.
//
//	redlock.wait   from the call until the lock was acquired, or the call failed
//	redlock.hold   from then until the lock was released or lost, or the Locker was closed
//
// Each span is recorded when it is over, with its true start time. So none stays open, and the
// spans of the work under a lock are siblings of redlock.hold, not its children.
//
// Their attributes are redlock.locker, redlock.names, redlock.shared and redlock.result, and where
// they apply redlock.fencing_token and redlock.reason. Results and reasons are those of the metrics.
// The results no_quorum, lost and error set the status Error, and are repeated in the attribute
// error.type. The names of locks are recorded in full. Tokens, passwords and the texts of errors
// never are.
//
// # Metrics
//
// All metrics have the attribute redlock.locker. The table leaves out the prefix "redlock." of the
// other attributes. The attribute name exists only with [WithNames]. Times are in seconds.
//
//	redlock.acquisitions{name,shared,result}   calls that acquire a lock: acquired, taken, no_quorum, canceled, lost, closed, error
//	redlock.wait.duration{name}                how long these calls took, with any result
//	redlock.attempts{result}                   single attempts; many for each acquisition mean contention
//	redlock.renewals{name,result}              renewed, no_quorum, lost, closed, error
//	redlock.releases{name,result}              released, no_quorum, lost, closed, error
//	redlock.locks.lost{name,reason}            expired, max_hold, deleted, stolen, found_at_release
//	redlock.hold.duration{name}                from acquisition to release or loss
//	redlock.release.validity{name}             validity left when a lock was released
//	redlock.operation.duration{operation}      acquire (one attempt), renew, release
//	redlock.votes{node,vote}                   granted, refused, failed, unknown, pending
//	redlock.cleanups{node,result}              cleanups that ended: deleted, expired
//	redlock.cleanups.pending                   keys that are still to be deleted; needs [Observer.Track]
//	redlock.node.up{node}                      0 if calls to the node fail at once; missing until the first call
//	redlock.node.quarantined{node}             1 if a guard keeps the node from granting locks
//	redlock.nodes.differ                       refusals by a holder that has another number of nodes: a lock can have two holders
//
// If the result is no_quorum, lost or error, the three histograms whose names end in "duration" also
// have it as the attribute error.type.
//
// # Beside adapters/prometheus
//
// These metrics follow those of adapters/prometheus. That package also has the quorum margin and the
// causes of node errors, and its dashboard and alerts need its own metrics.
//
// An export to Prometheus gives most metrics the same name in both packages: redlock.acquisitions
// becomes redlock_acquisitions_total. If both observe one Locker, a sum over such a name counts each
// event twice, also in that dashboard, and some alerts fire twice. So take only the spans from here:
//
//	import "go.opentelemetry.io/otel/metric/noop"
//
//	observer, err := redlockotel.New("orders", redlockotel.WithMeterProvider(noop.NewMeterProvider()))
//
// To keep both sets of metrics, give the exporter a namespace, which it puts before each name. In a
// query, the label redlock_locker marks the series of this package, and locker those of the other.
package redlockotel
