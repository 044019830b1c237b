package pool

import (
	"time"

	"github.com/redquorum/go-redlock/internal/poolhooks"
)

// Readiness says whether the server could vote now on an acquisition with that [Call.Covered]. Like
// [Config.Hooks], it is for this repository's own packages.
func (p *Pool) Readiness(covered time.Duration) poolhooks.Readiness {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.config.Clock.Elapsed()

	r := poolhooks.Readiness{Silence: p.silenceLocked(now), RoundTrip: p.roundTrip.smoothed, Promotion: p.longerPauseLocked(now, covered)}
	r.InUse, r.LoggedUntil = p.isInUseLocked(), max(p.pause.end, p.eviction.reportedUntil)
	if p.state == Suspect {
		r.Failure = p.cause
	}
	if p.guarded() && p.newcomer.knowsStart {
		r.KnowsStart, r.StartedAt = true, p.newcomer.startedAt
	}

	if l := p.link; l != nil && p.guarded() && !l.Server.Exempt() {
		r.Guarded, r.LostAfter = true, p.losses.after(l.latest.Load(), p.policy.Epoch())
	}

	if last := p.pause.refused; last != nil {
		r.Pause = max(last.began+p.guard(covered).Pause-now, 0)
		r.Refusal, r.Refuses = p.pause.withRepeats(&PausedError{r.Pause}), true
		if last.evicted {
			r.Refusal = evictedError(r.Pause)
		}
	}
	return r
}

// silenceLocked returns for how long the server has owed a reply, and has sent none.
func (p *Pool) silenceLocked(now time.Duration) time.Duration {
	since := now
	for _, q := range p.queuesLocked() {
		if q.len() > 0 {
			since = min(since, q.all()[0].Began)
		}
	}

	// The replies to other calls are no help to one that waits for the failover guard's proof.
	if p.link == nil || !p.link.blocked {
		since = max(since, p.repliedAt)
	}
	return now - since
}
