package redlock

import (
	"sync/atomic"
	"time"
)

// silence measures for how long the nodes have left the heads of a local queue without a reply. That
// tells a caller whose wait ends whether the nodes hang; see [Locker.hangs].
//
// It goes by the replies, and not by the outcome of attempts. A head may give up before its replies
// come, or go on waiting for one node after split votes, and neither is an outage.
type silence struct {
	// since is the clock reading at which the silence began, or 0. It outlasts a head that gives up, so
	// that the next one knows how long the nodes have hung.
	since atomic.Int64

	// questions counts the questions, which tells the latest one from the others.
	questions atomic.Int64
}

// A question is one request of a head to all nodes: an attempt, its confirmation, or a survey of permits.
type question struct {
	silence *silence
	number  int64
}

// begin begins a silence, unless one has begun earlier.
func (s *silence) begin(now time.Duration) { s.since.CompareAndSwap(0, int64(max(now, 1))) }

func (s *silence) end() { s.since.Store(0) }

// length returns for how long the nodes have been silent, or 0.
func (s *silence) length(now time.Duration) time.Duration {
	if since := s.since.Load(); since != 0 {
		return now - time.Duration(since)
	}
	return 0
}

// ask notes that a head sends a request.
func (s *silence) ask(now time.Duration) question {
	q := question{silence: s, number: s.questions.Add(1)}
	s.begin(now)
	return q
}

// answered notes that a quorum has replied. If a later question is still open, the silence only begins
// anew. Otherwise nobody would notice if the nodes hung before they answered that one.
func (q question) answered(now time.Duration) {
	s := q.silence
	if s.questions.Load() == q.number {
		s.end()
		return
	}

	if since := s.since.Load(); since != 0 {
		s.since.CompareAndSwap(since, int64(max(now, 1)))
	}
}
