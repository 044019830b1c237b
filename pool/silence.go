package pool

import (
	"context"
	"errors"
	"time"
)

// maxSilence is how long a connection with late replies may bring none at all. A late reply
// does not end the connection: the outcome of all its calls would be unknown, and cleaning
// up after them is more work for a node that is overloaded.
const maxSilence = 10 * time.Second

// errSilent is the cause when a connection is found dead before its calls have timed out.
var errSilent = errors.New("no reply on this connection, although the node replies on a new one")

// watchSilenceLocked starts watchSilence, unless it runs already.
func (p *Pool) watchSilenceLocked(l *link) {
	if !l.watched {
		l.watched = true
		replies := l.replies
		p.wg.Go(func() { p.watchSilence(l, replies) })
	}
}

// watchSilence runs while l has calls. It ends l if that is dead without an error, because the
// server's host is gone or a firewall has dropped the connection. It starts to look after half a
// node timeout without a reply, so that the calls can still succeed on a new connection.
func (p *Pool) watchSilence(l *link, seen uint64) {
	timeout := p.config.Timeout
	tick := max(timeout/8, time.Millisecond)
	since, dead := p.config.Clock.Elapsed(), false
	for pause := tick; sleep(p.ctx, pause); {
		p.mu.Lock()
		l.watched = p.link == l && p.flight.len()+p.waiting.len() > 0
		watched, silent, late := l.watched, l.replies == seen && p.flight.len() > 0, l.late > 0
		patience := min(max(timeout/2, 2*p.roundTrip), timeout)
		seen = l.replies
		p.mu.Unlock()

		switch now := p.config.Clock.Elapsed(); {
		case !watched:
			return
		case !silent:
			since, dead, pause = now, false, tick
		case dead && late:
			p.broken(l, ErrTimeout)
		case dead:
			p.broken(l, errSilent)
		case now-since < patience:
		case now-since < 2*timeout && !l.silences.allow(now, probeEvery):
		case p.answersElsewhere():
			// A node that hung or is slow answers on both connections, so l gets as long again.
			dead, pause = true, min(tick+p.config.Clock.Elapsed()-now, timeout)
		default:
			dead, pause = late && p.config.Clock.Elapsed()-since >= timeout+maxSilence, timeout
		}
	}
}

// answersElsewhere reports whether the node answers on a new connection.
func (p *Pool) answersElsewhere() bool {
	ctx, cancel := context.WithTimeout(p.ctx, (connectTimeouts+1)*p.config.Timeout)
	defer cancel()
	var key string // that of the oldest call, so that a proxy asks the server that is silent
	p.mu.Lock()
	if flight := p.flight.all(); len(flight) > 0 {
		key = flight[0].Script.Key
	}
	p.mu.Unlock()
	l, err := p.dialLink(ctx)
	if err != nil {
		return false
	}
	defer l.cut()
	defer context.AfterFunc(ctx, l.cut)()
	_, err = l.conn.DoWithTimeout(p.config.Timeout, "EVAL", emptyScript(key)...) // CLIENT PAUSE WRITE delays EVAL, but not PING
	return err == nil || isReply(err)
}
