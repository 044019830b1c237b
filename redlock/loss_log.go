package redlock

import (
	"log/slog"
	"sync"
	"time"
)

// logInterval is the time between two lines about a fault that lasts.
const logInterval = 10 * time.Second

// maxLossLines is how many lost locks get a line of their own in each [logInterval].
const maxLossLines = 5

// lossLog keeps an outage, which can cost thousands of locks at once, from flooding the log.
type lossLog struct {
	mu       sync.Mutex    // mu guards the fields that follow.
	until    time.Duration // The current interval ends then.
	losses   int           // losses counts those of the current interval.
	unlogged int           // So many losses have had no line yet.
	summary  *time.Timer   // It is nil unless unlogged is positive.
}

// logLoss logs that a lock is lost, or counts it for a later line.
func (k *Lock) logLoss(loss error) {
	l, s := k.locker, &k.locker.lossLog
	s.mu.Lock()
	defer s.mu.Unlock()
	now := l.now()
	if now >= s.until {
		s.until, s.losses = now+logInterval, 0
	}

	if s.losses++; s.losses <= maxLossLines {
		l.log.Warn("lock lost", "names", k.names, "owner", k.Owner(), "reason", loss)
		return
	}
	if s.unlogged++; s.summary == nil && !l.isClosed() {
		s.summary = time.AfterFunc(s.until-now, func() { s.flush(l.log) })
	}
}

// flush logs how many losses have had no line.
func (s *lossLog) flush(log *slog.Logger) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.summary != nil {
		s.summary.Stop()
	}
	if s.unlogged > 0 {
		log.Warn("further locks lost", "count", s.unlogged)
	}
	s.unlogged, s.summary = 0, nil
}
