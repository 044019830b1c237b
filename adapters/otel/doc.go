// Package redlockotel reports the activity of a [redlock.Locker] to OpenTelemetry, as spans and
// metrics. Instrumenting a go-redis client does not show that activity, because a Locker has its
// own connections.
//
// Create one [Observer] for each Locker. It uses the global providers, unless you pass others as
// options:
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
// A Locker can have several observers: pass [redlock.WithObserver] once for each.
//
// # Spans
//
// Each lock produces the two spans below. Both are children of the span in the context that you
// passed to Do, Acquire or a similar method. If that context has no span, no spans are recorded.
//
//	redlock.wait   from the call until the lock was acquired, or the call failed
//	redlock.hold   from then until the lock was released or lost, or the Locker was closed
//
// A span appears only when it is over. The spans of your work under the lock are therefore siblings
// of redlock.hold, and not its children.
//
// The spans redlock.wait and redlock.hold have the attributes redlock.locker, redlock.names,
// redlock.shared and redlock.result. Where they apply, they also have redlock.fencing_token and
// redlock.reason. The result and the reason take the same values as in the table of metrics below.
// If the result is no_quorum, lost or error, the span has the status Error, and the attribute
// error.type repeats the result.
//
// Spans contain the full names of locks. They never contain a lock's secret token, a password or
// the text of an error.
//
// # Metrics
//
// The table lists each metric with its attributes in braces. Each of these attributes has the
// prefix "redlock.", so that "result" stands for redlock.result. In addition, all metrics have the
// attribute redlock.locker. The attribute redlock.name is present only if you use [WithNames].
// Times are in seconds.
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
// The three histograms whose names end in "duration" also have the attribute error.type if the
// operation's result is no_quorum, lost or error. Its value is that result.
//
// # Beside adapters/prometheus
//
// The dashboard and alerts of adapters/prometheus need that package's metrics. This package has
// similar ones, but does not report the causes of node errors, or how many more nodes can fail.
//
// If both this package and adapters/prometheus report a Locker to Prometheus, most of their metrics
// get the same names. Sums and the dashboard then count each event twice, and some alerts fire
// twice. To avoid that, turn this package's metrics off, and use only its spans:
//
//	import "go.opentelemetry.io/otel/metric/noop"
//
//	observer, err := redlockotel.New("orders", redlockotel.WithMeterProvider(noop.NewMeterProvider()))
//
// To keep the metrics of both packages, give OpenTelemetry's Prometheus exporter a namespace. A
// query can also tell them apart by label: this package sets redlock_locker, and
// adapters/prometheus sets locker.
package redlockotel
