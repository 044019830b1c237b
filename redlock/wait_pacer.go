package redlock

import (
	"context"
	"time"
)

// probeEvery is how often a Locker retries during an outage or a pause until an attempt reaches a quorum,
// however many callers wait.
const probeEvery = time.Millisecond

// pacer spaces out the retries of callers that have found no quorum. It admits one every
// probeEvery, and two more for each attempt that reaches a quorum. So the retries double with each
// round trip once the nodes are back, and one success during an outage sets off no storm.
//
// The caller of a job passes it by once it has met a pause, because its vigil would lapse behind a crowd.
type pacer struct {
	// head has a value while a caller is next. The runtime lets senders in by their order.
	head chan struct{}

	// credits has a value for each retry that need not wait.
	credits chan struct{}
}

func newPacer() pacer {
	return pacer{head: make(chan struct{}, 1), credits: make(chan struct{}, maxAttemptsInFlight)}
}

// reachedQuorum notes that a quorum has replied to an attempt.
func (p pacer) reachedQuorum() {
	for range 2 {
		select {
		case p.credits <- struct{}{}:
		default:
		}
	}
}

// awaitPacer is [Locker.awaitRetry], unless the caller keeps a vigil.
func (w *wait) awaitPacer(ctx context.Context) {
	if watches := w.vigil.Watches() && w.local.news.get().pause.isSet; !watches {
		w.locker.awaitRetry(ctx)
	}
}

// awaitRetry returns when the pacer admits the caller, ctx ends or the Locker is closed.
func (l *Locker) awaitRetry(ctx context.Context) {
	select {
	case l.pacer.head <- struct{}{}:
		l.await(ctx, l.pacer.credits, time.After(probeEvery))
		<-l.pacer.head
	case <-ctx.Done():
	case <-l.ops.Closing.Done():
	}
}
