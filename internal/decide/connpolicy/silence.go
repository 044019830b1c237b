package connpolicy

import "time"

// MaxSilence is for how long a connection with late replies may bring none at all.
const MaxSilence = 10 * time.Second

// silence finds a connection that is dead without an error, because the server's host is gone or a
// firewall has dropped it.
type silence struct {
	state   silenceState
	replies uint64        // at the last look
	since   time.Duration // no reply has come since then
	lookAt  time.Duration // 0 while unwatched or testing
	tested  time.Duration // when the test began
	tests   backoff       // of early tests, for a server that is merely slow
}

type silenceState uint8

const (
	unwatched silenceState = iota // the connection has no calls
	watched
	testing   // another connection is being tried
	condemned // it is dropped unless a reply comes before the next look
)

func (p *Policy) lookEvery() time.Duration { return max(p.Timeout/8, time.Millisecond) }

func (p *Policy) watch(v View) {
	if p.conn.silence.state == unwatched {
		p.heard(v)
	}
}

// heard starts the watch anew.
func (p *Policy) heard(v View) {
	s := &p.conn.silence
	s.state, s.replies, s.since, s.lookAt = watched, v.Replies, v.Now, v.Now+p.lookEvery()
}

func (p *Policy) look(a *Action, v View) {
	s := &p.conn.silence
	if s.lookAt == 0 || v.Now < s.lookAt {
		return
	}

	switch {
	case v.InFlight+v.Waiting == 0:
		s.state, s.lookAt = unwatched, 0
	case v.Replies != s.replies || v.InFlight == 0:
		p.heard(v)
	case s.state == condemned:
		a.Do, s.lookAt = a.Do|Drop, 0
	case p.worthTesting(v):
		a.Do, s.state, s.tested, s.lookAt = a.Do|Test, testing, v.Now, 0
	default:
		s.lookAt = v.Now + p.lookEvery()
	}
}

// worthTesting begins early enough for the calls to succeed on a new connection.
func (p *Policy) worthTesting(v View) bool {
	s := &p.conn.silence
	silent, patience := v.Now-s.since, min(max(p.Timeout/2, 2*v.RoundTrip), p.Timeout)
	return silent >= patience && (silent >= 2*p.Timeout || p.allow(&s.tests, v.Now, probeEvery))
}

func (p *Policy) tested(replied bool, v View) {
	s := &p.conn.silence
	s.state, s.lookAt = watched, v.Now+p.Timeout
	switch {
	case replied: // A server that hung or is slow replies on both connections, so ours gets as long again.
		s.state, s.lookAt = condemned, v.Now+min(p.lookEvery()+v.Now-s.tested, p.Timeout)
	case v.Late && v.Now-s.since >= p.Timeout+MaxSilence:
		s.state = condemned
	}
}
