//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestAKeyThatTheCommandSurvivesIsNoRequestToEnd(t *testing.T) {
	type signal struct {
		number     syscall.Signal
		wholeGroup bool
		ago        time.Duration
	}
	const soon, later, muchLater = 100 * time.Millisecond, 5 * time.Second, 2 * time.Minute
	for name, test := range map[string]struct {
		signals   []signal
		status    int
		requested bool
	}{
		"no signal":                       {nil, 0, false},
		"Ctrl-C, and an exit at once":     {[]signal{{syscall.SIGINT, true, soon}}, 0, true},
		"Ctrl-C, and a success later":     {[]signal{{syscall.SIGINT, true, later}}, 0, false},
		`Ctrl-\, and a success later`:     {[]signal{{syscall.SIGQUIT, true, later}}, 0, false},
		"Ctrl-C, and a slow cleanup":      {[]signal{{syscall.SIGINT, true, later}}, 130, true},
		"Ctrl-C, and a failure long past": {[]signal{{syscall.SIGINT, true, muchLater}}, 1, false},
		"kill -INT":                       {[]signal{{syscall.SIGINT, false, later}}, 0, true},
		"a hangup":                        {[]signal{{syscall.SIGHUP, true, later}}, 0, true},
		"a reload long ago":               {[]signal{{syscall.SIGHUP, false, muchLater}}, 0, false},
		"Ctrl-C after SIGTERM":            {[]signal{{syscall.SIGTERM, false, 2 * later}, {syscall.SIGINT, true, later}}, 0, true},
	} {
		var r requests
		now := time.Now()
		for _, s := range test.signals {
			r.note(s.number, s.wholeGroup, now.Add(-s.ago))
		}
		assert.Equal(t, test.requested, r.causedExit(test.status, now), name)
	}
}

func TestAServiceMayTakeAnyTimeToStopButNotAfterAReload(t *testing.T) {
	for s, asked := range map[syscall.Signal]bool{syscall.SIGTERM: true, syscall.SIGINT: true, syscall.SIGQUIT: true, syscall.SIGHUP: false} {
		var r requests
		r.note(s, false, time.Now().Add(-time.Hour))
		assert.Equal(t, asked, r.askedToStop(time.Now()), s)
	}
}

func TestASignalToBothRedlockAndTheKeeperCountsOnce(t *testing.T) {
	// R is a signal to redlock, K one to the keeper, and a dot a pause.
	for sequence, want := range map[string]int{"R": 1, "K": 1, "RK": 1, "KR": 1, "RR": 2, "KK": 2, "RKRK": 2, "RKK": 2, "R.K": 2} {
		var a arrivals
		now, counted := time.Now(), 0
		for _, step := range sequence {
			if step == '.' {
				now = now.Add(2 * together)
			} else if !a.isCopy(syscall.SIGTERM, arrival{atKeeper: step == 'K', at: now}) {
				counted++
			}
		}
		assert.Equal(t, want, counted, sequence)
	}
}
