package redlock

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/pool"
)

// This file tells of the guard, to a user who may never have heard of it.

// warnedOfVariable keeps a program that makes a Locker for each lock from flooding its log.
var warnedOfVariable atomic.Bool

// warnOfVariable logs that the variable has turned the guard off, once in a process. It bypasses the
// Locker's queue, since a short program may exit without Close.
func warnOfVariable(c *config.Locker) {
	if c.Guard == config.OffByVariable && !warnedOfVariable.Swap(true) {
		cmp.Or(c.Alarms, c.Logger).Warn("REDLOCK_NO_GUARD has turned the default guard off, " +
			"so a restart, failover or eviction can give a lock two holders; do not set it in production")
	}
}

// wayOut says how to turn off the default guard of one of the Locker's lists, if it has that guard.
func (l *Locker) wayOut(list lease.Set) string {
	c, lists := l.config, l.set.Lists
	switch {
	case list != lists.Current:
		return c.WayOut(c.Previous)
	case c.Previous != nil && !lists.Moving(): // Only the guards change, so the nodes have those of both lists.
		return cmp.Or(c.WayOut(c), c.WayOut(c.Previous))
	}
	return c.WayOut(c)
}

// firstUseWayOut is [Locker.wayOut] if the servers of a key may all be in their first use, and otherwise empty.
func (l *Locker) firstUseWayOut(list lease.Set, key string) string {
	for i := range list.All {
		if l.nodes[i].Server(key).Readiness(0).InUse {
			return ""
		}
	}
	return l.wayOut(list)
}

// notePauseRemedy gives a miss the remedy for its pause, if that is a default guard's.
func (l *Locker) notePauseRemedy(m *miss, list lease.Set, key string) {
	if l.wayOut(list) != "" {
		m.pauseRemedy = refusal.PauseRemedy(l.firstUseWayOut(list, key))
	}
}

// longestSilence bounds the time without a line about a pause, since the caller that was logged may give up, and another begin to wait.
const longestSilence = time.Minute

// announcePause logs that a caller waits for a pause. However many callers wait, and
// however often the pause begins again, there is no further line before the end that this one names, or for a minute.
//
// A pool's own line is enough, unless a longer lock must wait for longer, or only alarms are shown.
func (l *Locker) announcePause(m *miss) {
	if l.config.Alarms == nil && l.hasLogged(m) {
		return
	}

	now := l.now()
	if _, ok := l.ration.Take("pause", now, min(m.pauseEnd+pauseSlack, now+longestSilence)); !ok {
		return
	}

	var cause string
	for _, n := range m.Nodes {
		if errors.Is(n.Err, pool.ErrRestarted) {
			cause = n.Addr + ": " + n.Err.Error()
		}
	}

	remedy := cmp.Or(m.pauseRemedy, refusal.PauseRemedy(""))
	if m.quorumError().mayNeverEnd() {
		remedy = "remove the cause"
	}

	log := cmp.Or(l.config.Alarms, l.log)
	log.Warn("waiting because of a guard's pause", "names", m.Names, "for", refusal.RoundUp(m.Pause), "cause", cause, "remedy", remedy)
}

// hasLogged reports whether a pool has logged a pause that lasts as long as that of a miss.
func (l *Locker) hasLogged(m *miss) bool {
	return slices.ContainsFunc(l.nodes, func(n node.Node) bool {
		server := n.Server(l.config.KeyPrefix + m.Names[0]).Readiness(0)
		return server.LoggedUntil != 0 && m.pauseEnd <= server.LoggedUntil+connpolicy.ProofLasts
	})
}

// defaultLogLimit is how long Close waits for the default logger, which blocks if nobody reads standard error.
const defaultLogLimit = time.Second

// closeLog waits for the lines that are queued. A logger that the program has not chosen must not hang it.
//
// A separate goroutine writes the log. If more than 1,024 lines are waiting, further lines are
// dropped, and a later line at level Error says how many.
func (l *Locker) closeLog() {
	var limit <-chan time.Time
	if l.config.Logger == config.DefaultLogger {
		limit = time.After(defaultLogLimit)
	}

	select {
	case <-l.logQueue.Close():
	case <-limit:
	}
}
