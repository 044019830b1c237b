package redlock

import (
	"sync"

	"github.com/redquorum/go-redlock/internal/decide/blame"
)

// news is why the callers of a local queue lack their lock. It decides only what their errors say,
// and never who makes an attempt.
type news struct {
	mu    sync.Mutex // mu guards state. Late replies take it under the mutex of a lock.
	state newsState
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

func (n *news) trust(m *miss) { n.update(func(s *newsState) { s.Trust(m.finding()) }) }

// doubtNews records that the caller is about to ask the nodes again, or leaves that to the next head.
func (w *wait) doubtNews() { w.local.news.update(func(s *newsState) { s.Doubt(w.locker.now()) }) }

// reportTo makes an attempt whose caller has given up tell n of its failure, now or when that is certain.
func (r *request) reportTo(n *news) {
	r.lock.mu.Lock()
	defer r.lock.mu.Unlock()
	r.lock.readLocked()
	r.news = n
	r.reportLateLocked()
}

// reportLateLocked reports rivals and a lack of quorum once each, because the reply of one slow node
// would make old votes seem new. During a move, one list can show rivals before the other fails.
func (r *request) reportLateLocked() {
	switch now := r.lock.now; {
	case r.news == nil:
		return
	case r.lacksQuorumLocked():
		failure := r.failureLocked(ErrNoQuorum).finding()
		r.news.update(func(s *newsState) { s.FailedLate(failure, now) })
		r.news = nil
	case !r.confirmedRivals && r.tallyLocked().Denied():
		// This begins no ErrTaken: on slow nodes, the keys may be those of other attempts that were cut short.
		r.news.update(func(s *newsState) { s.ConfirmRivals(now) })
		r.confirmedRivals = true
	}
}

func (m *miss) finding() *blame.Finding[*miss] {
	return &blame.Finding[*miss]{Miss: m, Failed: !m.is(ErrTaken), ShowsKey: m.showsKey(), ReplyTime: m.replyTime()}
}
