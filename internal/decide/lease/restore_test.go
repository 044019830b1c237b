package lease_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/internal/decide/lease"
)

const sec = time.Second

// heldOnOneNode returns a lease with a TTL of 10 s and a drift of 1.6 s, which a single node has granted at start.
func heldOnOneNode(l lease.Lease) *lease.Lease {
	l.Lists, l.Nodes = lease.Lists{Current: 1}, make([]lease.Node, 1)
	l.TTL, l.Drift = 10*sec, 1600*time.Millisecond
	l.Answer(start, 0, l.Acquire(start), lease.Reply{Result: lease.Done})
	return &l
}

func TestARenewalCoversAPauseOnceItOutlastsTheGuardWithAQuarterForDrift(t *testing.T) {
	pause := lease.Pause{LostAt: start, Guard: 30 * sec}
	for ttl, wait := range map[time.Duration]time.Duration{10 * sec: 25 * sec, 26 * sec: 5 * sec, 30 * sec: 0, 40 * sec: 0} {
		assert.Equal(t, start+wait, pause.CoveredAt(ttl), "TTL %v", ttl)
	}
}

func TestAPassAdmitsARefillOnTheNodesPromiseOrOnARenewalThatCoversThePause(t *testing.T) {
	const now = start + 6*sec
	pause := lease.Pause{LostAt: start, Guard: 14 * sec}
	for name, test := range map[string]struct {
		pass lease.Pass
		want bool
	}{
		"the promise lasts":          {lease.Pass{Promised: now + 1, TTL: 10 * sec}, true},
		"the promise has just ended": {lease.Pass{Promised: now, TTL: 10 * sec}, false},
		"the renewal covers":         {lease.Pass{Renewed: start + 5*sec, TTL: 10 * sec}, true},
		"the renewal is too early":   {lease.Pass{Renewed: start + 5*sec - 1, TTL: 10 * sec}, false},
		"the TTL is the guard":       {lease.Pass{Renewed: start, TTL: 14 * sec}, true},
	} {
		assert.Equal(t, test.want, test.pass.Admits(now, pause), name)
	}
}

func TestAPassReliesOnAPromiseLessItsDrift(t *testing.T) {
	for name, test := range map[string]struct {
		floor lease.Floor
		want  time.Duration
	}{
		"no floor": {want: 8400 * time.Millisecond},
		"a floor":  {floor: lease.Floor{Keys: 100 * sec, Valid: 84 * sec}, want: 84 * sec},
	} {
		want := lease.Pass{Promised: start + test.want, Renewed: start, TTL: 10 * sec}
		assert.Equal(t, want, heldOnOneNode(lease.Lease{Floor: test.floor}).Pass(0), name)
	}
}
