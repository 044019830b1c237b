package connpolicy

import "time"

// MaxSilence is for how long a connection with late replies may bring none at all.
const MaxSilence = 10 * time.Second

// falseAlarmPause is for how many times its length no test follows a silence that has ended by itself,
// unless a reply comes promptly.
const falseAlarmPause = 4

// silence finds a connection that is dead without an error, because the server's host is gone or a
// firewall has dropped it.
type silence struct {
	state   silenceState
	replies uint64        // at the last look
	since   time.Duration // no reply has come since then
	lookAt  time.Duration // 0 while unwatched
	tested  time.Duration // when the first test of this silence began
	testAt  time.Duration // no test begins earlier
	tests   backoff       // of early tests, for a server that is merely slow
}

type silenceState uint8

const (
	unwatched silenceState = iota // the connection has no calls
	watched
	testing   // other connections are being tried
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

	silent := v.Now - s.since
	if v.Replies != s.replies {
		if s.testAt = 0; silent >= p.usualSilence(v) {
			// The server was only slow, and now has the tests of all its clients to do.
			s.testAt = v.Now + min(falseAlarmPause*silent, longestQuiet)
		}
	}

	switch s.lookAt = v.Now + p.lookEvery(); {
	case v.InFlight+v.Waiting == 0:
		s.state, s.lookAt = unwatched, 0
	case v.Replies != s.replies || v.InFlight == 0:
		p.heard(v)
	case s.state == condemned, v.Late && silent >= p.Timeout+MaxSilence:
		a.Do, s.lookAt = a.Do|Drop, 0
	case v.Now >= s.testAt && p.worthTesting(v):
		if s.testAt = v.Now + p.Attempt(v.Now); s.state != testing {
			s.state, s.tested = testing, v.Now
		}
		a.Do, a.Dial = a.Do|Test, Dialling{Began: v.Now, SlowAt: s.testAt}
	}
}

// usualSilence is short enough for the calls to succeed on a new connection.
func (p *Policy) usualSilence(v View) time.Duration {
	return min(max(p.Timeout/2, 2*v.RoundTrip), p.Timeout)
}

func (p *Policy) worthTesting(v View) bool {
	s := &p.conn.silence
	silent := v.Now - s.since
	return silent >= p.usualSilence(v) && (silent >= 2*p.Timeout || p.allow(&s.tests, v.Now, probeEvery))
}

func (p *Policy) tested(e Event, v View) {
	if e.Err == nil {
		p.dialTook.note(v.Now - e.Dial.Began)
	}

	switch s := &p.conn.silence; {
	case s.state != testing || e.Dial.Began < s.tested || v.Replies != s.replies: // The connection has replied since the test began.
	case e.Err == nil: // A server that hung or is slow replies on both connections, so ours gets as long again.
		s.state, s.lookAt = condemned, v.Now+min(p.lookEvery()+v.Now-s.tested, p.Timeout)
	case e.Dial.SlowAt == s.testAt: // It was the newest.
		s.testAt = v.Now + p.Timeout
	}
}
