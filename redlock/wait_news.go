package redlock

import (
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/blame"
)

// news is why the callers of a local queue lack their lock. It decides only what their errors say,
// and never who makes an attempt.
type news struct {
	mu      sync.Mutex // mu guards all fields. Late replies take it under the mutex of a lock.
	state   newsState
	results int // results counts the findings that have told a head whether a quorum works.
}

type newsState = blame.News[*miss]

func (n *news) update(change func(*newsState)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(&n.state)
}

func (n *news) get() newsState {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.state
}

// trust records what an attempt of the head has met.
func (n *news) trust(m *miss) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.state.Trust(m.finding())

	// After one refusal and one failure, an attempt does not wait for the third node, which may fail too.
	if isOpen := m.is(ErrTaken) && m.Failed > 0 && !m.quorumReplied(); !isOpen {
		n.results++
	}
}

// joined records what a join has shown to a head that has waited since askedAt.
func (n *news) joined(m *miss, askedAt time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.state.Joined(m.finding(), askedAt)

	if m.showsKey() { // Other waiters alone tell nothing, because they wait in an outage too.
		n.results++
	}
}

// doubtNews records that the caller is about to ask the nodes again, or leaves that to the next head.
func (w *wait) doubtNews() { w.local.news.update(func(s *newsState) { s.Doubt(w.locker.now()) }) }

// A lateReport lets an attempt whose caller has given up add to the news of its local queue.
type lateReport struct {
	news            *news
	results         int // results is what the news had counted when the caller gave up.
	confirmedRivals bool
}

func (n *news) expectReport() *lateReport {
	n.mu.Lock()
	defer n.mu.Unlock()
	return &lateReport{news: n, results: n.results}
}

// failed reports a lack of quorum, unless a later head has found out whether a quorum works. Some of
// the votes can be a whole node timeout old, so that head knows better.
func (r *lateReport) failed(f *blame.Finding[*miss], now time.Duration) {
	n := r.news
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.results == r.results {
		n.state.FailedLate(f, now)
	}
}

// reportTo makes an attempt whose caller has given up tell n of its failure, now or when that is certain.
func (r *request) reportTo(n *news) {
	r.lock.mu.Lock()
	defer r.lock.mu.Unlock()
	r.lock.readLocked()
	r.report = n.expectReport()
	r.reportLateLocked()
}

// reportLateLocked reports rivals and a lack of quorum once each, because the reply of one slow node
// would make old votes seem new. During a move, one list can show rivals before the other fails.
func (r *request) reportLateLocked() {
	switch now := r.lock.now; {
	case r.report == nil:
		return
	case r.lacksQuorumLocked():
		r.report.failed(r.failureLocked(ErrNoQuorum).finding(), now)
		r.report = nil
	case !r.report.confirmedRivals && r.tallyLocked().Denied():
		// This begins no ErrTaken: on slow nodes, the keys may be those of other attempts that were cut short.
		r.report.news.update(func(s *newsState) { s.ConfirmRivals(now) })
		r.report.confirmedRivals = true
	}
}

func (m *miss) finding() *blame.Finding[*miss] {
	return &blame.Finding[*miss]{Miss: m, Failed: !m.is(ErrTaken), ShowsKey: m.showsKey(), ReplyTime: m.replyTime()}
}
