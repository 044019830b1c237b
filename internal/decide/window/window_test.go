package window_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/internal/decide/window"
)

const (
	ms      = time.Millisecond
	timeout = 500 * ms
	base    = 100 * ms // So the target is 200 ms.
)

// A round is one write of acquisitions. Their replies come evenly spaced, from the first to the last.
type round struct {
	calls       int // 0: as many as the window admits
	first, last time.Duration
	expired     bool          // their callers have given up
	lag         time.Duration // of the reader
	after       time.Duration // of idleness
}

// A node feeds a window as a pool does.
type node struct {
	window.Window
	now    time.Duration
	behind bool
}

// newNode returns a node whose base is known.
func newNode() *node {
	n := &node{Window: window.New(timeout)}
	n.play(round{calls: 1, first: base, last: base})
	return n
}

func (n *node) play(r round) {
	n.now += r.after
	sentAt, calls := n.now, 0
	for ; calls < r.calls || r.calls == 0 && n.Admits(window.Acquisition, false); calls++ {
		n.Sent(sentAt, window.Acquisition)
	}
	for i := range calls {
		n.now = sentAt + r.first + (r.last-r.first)*time.Duration(i)/time.Duration(max(calls-1, 1))
		n.Replied(n.now, window.Reply{Kind: window.Acquisition, SentAt: sentAt, Expired: r.expired, Lag: r.lag})
	}
}

// room returns how many calls of a kind the window admits now. It leaves the window as it is.
func (n *node) room(k window.Kind) (calls int) {
	for w := n.Window; w.Admits(k, n.behind); calls++ {
		w.Sent(n.now, k)
	}
	return calls
}

func TestEachRule(t *testing.T) {
	var (
		quick   = round{first: base, last: 150 * ms}
		queued  = round{first: 210 * ms, last: 400 * ms}
		distant = round{first: 210 * ms, last: 210 * ms}
		stalled = round{first: 900 * ms, last: 910 * ms}
		swamped = round{first: base, last: 3200 * ms}
	)
	for name, test := range map[string]struct {
		rounds []round
		sizes  []int // after each round; a new window has 64
	}{
		"grow: a full window doubles, up to a limit": {
			slices.Repeat([]round{quick}, 7), []int{128, 256, 512, 1024, 2048, 4096, 4096},
		},
		"grow: only to twice what was used": {
			[]round{{calls: 30, first: base, last: base}, {calls: 40, first: base, last: base}}, []int{64, 80},
		},
		"grow: slowly after a cut, and then faster": {
			append([]round{queued}, slices.Repeat([]round{quick}, 10)...), []int{32, 33, 34, 35, 36, 37, 39, 43, 53, 79, 158},
		},
		"grow: the reader's wait for a processor does not count": {
			[]round{{first: 400 * ms, last: 450 * ms, lag: 300 * ms}}, []int{128},
		},
		"jitter: one reply within the target keeps the window": {
			slices.Repeat([]round{{first: 190 * ms, last: 450 * ms}}, 4), []int{64, 64, 64, 64},
		},
		"distance: three alike rounds undo their cuts, and become the base": {
			slices.Repeat([]round{distant}, 4), []int{48, 36, 64, 128},
		},
		"distance: rounds that differ are a queue": {
			[]round{distant, {first: 240 * ms, last: 360 * ms}, distant, distant}, []int{48, 26, 19, 16},
		},
		"distance: a quick round ends the series": {
			[]round{distant, distant, quick, distant}, []int{48, 36, 37, 27},
		},
		"distance: a small window needs five seconds": {
			append([]round{{first: 250 * ms, last: 400 * ms}}, slices.Repeat([]round{{first: 210 * ms, last: 210 * ms, after: 790 * ms}}, 6)...),
			[]int{32, 24, 18, 16, 16, 32, 33},
		},
		"distance: so do rounds that differ": {
			slices.Repeat([]round{{first: 300 * ms, last: 300 * ms, after: time.Second}, {first: 350 * ms, last: 350 * ms, after: time.Second}}, 3),
			[]int{64, 64, 64, 64, 64, 128},
		},
		"distance: late rounds never become the base": {
			slices.Repeat([]round{{first: 800 * ms, last: 800 * ms}}, 4), []int{64, 16, 4, 1},
		},
		"stall: the window stays, however often that happens": {
			[]round{stalled, quick, stalled, quick}, []int{64, 128, 128, 256},
		},
		"stall: a busy node may be silent in every round": {
			[]round{{first: 450 * ms, last: 460 * ms}, {first: 300 * ms, last: 310 * ms}, stalled}, []int{64, 64, 64},
		},
		"stall: a small window excuses none after a slow round": {
			[]round{{first: 250 * ms, last: 800 * ms}, {first: 400 * ms, last: 400 * ms, expired: true}}, []int{16, 8},
		},
		"stall: a silence does not excuse the queue behind it": {
			[]round{{first: 600 * ms, last: 800 * ms}}, []int{16},
		},
		"cut: to what was answered within the target, but to no less than sixteen": {
			[]round{queued, {first: 250 * ms, last: 450 * ms}, queued}, []int{32, 16, 16},
		},
		"cut: below sixteen if callers have given up": {
			[]round{queued, {first: 250 * ms, last: 400 * ms}, {first: 210 * ms, last: 400 * ms, expired: true}}, []int{32, 16, 8},
		},
		"cut: below sixteen if the probe is late": {
			[]round{swamped, {first: 300 * ms, last: 3200 * ms}}, []int{4, 1},
		},
		"cut: not for a queue that half of the window cannot have caused": {
			[]round{{calls: 32, first: 210 * ms, last: 400 * ms}}, []int{64},
		},
		"cut: not for a few calls, even if they are late": {
			[]round{{calls: 4, first: base, last: 800 * ms}, {calls: 8, first: base, last: 800 * ms}}, []int{64, 2},
		},
		"cut: it lasts for five seconds": {
			[]round{swamped, {calls: 1, first: base, last: base, after: 4 * time.Second}, {calls: 1, first: base, last: base, after: time.Second}},
			[]int{4, 4, 64},
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode()
			var sizes []int
			for _, r := range test.rounds {
				n.play(r)
				sizes = append(sizes, n.room(window.Acquisition))
			}
			assert.Equal(t, test.sizes, sizes)
		})
	}
}

func TestTheProbeIsTheCallThatFillsHalfOfTheWindow(t *testing.T) {
	n := newNode()
	const calls = 60
	for i := range time.Duration(calls) {
		n.Sent(n.now+i, window.Acquisition)
	}
	for i := range time.Duration(33) {
		assert.False(t, n.Late())
		n.Replied(n.now+timeout+i, window.Reply{Kind: window.Acquisition, SentAt: n.now + i})
	}
	assert.True(t, n.Late())
}

func TestTheWindowGrowsByWhatWasUsedBehindTheProbeToo(t *testing.T) {
	n := newNode()
	const calls = 64
	for i := range time.Duration(calls) {
		n.Sent(n.now+i, window.Acquisition)
	}
	for i := range time.Duration(calls) {
		n.Replied(n.now+base+i, window.Reply{Kind: window.Acquisition, SentAt: n.now + i})
	}
	assert.Equal(t, 2*calls, n.room(window.Acquisition))
}

func TestUpkeepTakesNoRoomAndOrdinaryCallsHaveMore(t *testing.T) {
	n := newNode()
	assert.Equal(t, 256, n.room(window.Ordinary))
	n.play(round{first: base, last: base})
	for range 1000 {
		n.Sent(n.now, window.Upkeep)
	}
	assert.Equal(t, 128, n.room(window.Acquisition))
	assert.Equal(t, 4*128, n.room(window.Ordinary))
	n.behind = true
	assert.Equal(t, 4*64, n.room(window.Ordinary))
}

func TestUpkeepHasALimitOnlyWhileTheNodeHasAStandingQueue(t *testing.T) {
	const none = 10_000
	for name, test := range map[string]struct {
		rounds []round
		want   int
	}{
		"a stall":                          {[]round{{first: 900 * ms, last: 900 * ms}}, none},
		"what is answered in two timeouts": {[]round{{first: 210 * ms, last: 400 * ms}}, 160},
		"a very slow node":                 {[]round{{first: base, last: time.Minute}}, 8},
		"the queue has gone":               {[]round{{first: base, last: time.Minute}, {first: base, last: base}}, none},
	} {
		t.Run(name, func(t *testing.T) {
			n, sent := newNode(), 0
			for _, r := range test.rounds {
				n.play(r)
			}
			for ; sent < none && n.Admits(window.Upkeep, true); sent++ {
				n.Sent(n.now, window.Upkeep)
			}
			assert.Equal(t, test.want, sent)
		})
	}
}

func TestTheTimeThatAnAcquisitionNeeds(t *testing.T) {
	for name, test := range map[string]struct {
		rounds []round
		want   time.Duration
	}{
		"the first round may have been a stall": {nil, 0},
		"the latest probe":                      {[]round{{first: base, last: 130 * ms}}, 130 * ms},
		"a stall changes nothing":               {[]round{{first: base, last: base}, {first: timeout, last: timeout}}, base},
		"twice the target's queue at most":      {[]round{{first: 210 * ms, last: 400 * ms}}, 300 * ms},
		"the new base on a longer route":        {slices.Repeat([]round{{first: 450 * ms, last: 450 * ms}}, 3), 450 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode()
			for _, r := range test.rounds {
				n.play(r)
			}
			assert.Equal(t, test.want, n.Needed())
		})
	}
}

func TestANewConnectionInheritsOnlyTheSize(t *testing.T) {
	n := newNode()
	n.play(round{first: 210 * ms, last: 400 * ms})
	n.Sent(n.now, window.Acquisition)
	n.Reconnected()
	assert.Equal(t, 32, n.room(window.Acquisition))
	assert.Zero(t, n.Needed())
	n.play(round{first: 210 * ms, last: 210 * ms})
	assert.Equal(t, 33, n.room(window.Acquisition), "the first round trip is the base")
}
