package pool

import (
	"context"
	"time"
)

// maxSilence is how long a connection with late replies may bring none at all. A late reply
// does not end the connection: the outcome of all its calls would be unknown, and cleaning
// up after them is more work for a node that is overloaded.
const maxSilence = 10 * time.Second

// watchSilenceLocked starts awaitReplies, unless it runs already.
func (p *Pool) watchSilenceLocked(l *link) {
	if !l.awaited {
		l.awaited = true
		replies := l.replies
		p.wg.Go(func() { p.awaitReplies(l, replies) })
	}
}

// awaitReplies returns when the node has caught up. It ends the connection if that is
// dead without an error: the server's host is gone, or a firewall dropped the connection.
func (p *Pool) awaitReplies(l *link, seen uint64) {
	since, final := p.config.Clock.Elapsed(), false
	for sleep(p.ctx, p.config.Timeout) {
		p.mu.Lock()
		replies := l.replies
		l.awaited = p.link == l && l.late > 0
		over := !l.awaited
		p.mu.Unlock()
		switch {
		case over:
			return
		case replies != seen:
			seen, since, final = replies, p.config.Clock.Elapsed(), false
		case final:
			p.broken(l, ErrTimeout)
			return
		default:
			// A node that hung answers on both connections at once, so this one gets a final node timeout.
			final = p.answersElsewhere() || p.config.Clock.Elapsed()-since >= maxSilence
		}
	}
}

// answersElsewhere reports whether the node answers on a new connection.
func (p *Pool) answersElsewhere() bool {
	ctx, cancel := context.WithTimeout(p.ctx, (connectTimeouts+1)*p.config.Timeout)
	defer cancel()
	_, err := p.Ask(ctx, "EVAL return(1) 0") // CLIENT PAUSE WRITE delays EVAL, but not PING; a refusal is an answer, too
	return err == nil
}
