package accident

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

const (
	historySteps = 12
	// recovery is for how long the servers get to agree on a master after the last step, and the
	// clients to get a lock after that. It outlasts every pause and every key that is left.
	recovery = 45 * time.Second
	// lastWatch is the least time for which the clients compete after the last step.
	lastWatch = 6 * time.Second
)

// A History is what [PlayHistory] has done and seen.
type History struct {
	Log     []string // the steps and the violations, each with its time
	Tallies []Tally  // in the order of the teams
	// Recovered says that every team got a lock after the last step. Otherwise, the steps have left the
	// servers without a master, which needs an operator.
	Recovered bool
}

// PlayHistory starts servers in lab, and takes random steps while the teams compete. The setup is
// [Network] or [GuardedCluster]. It returns an error if a team gets no lock from healthy servers.
func PlayHistory(ctx context.Context, lab *servers.Lab, setup Setup, random *rand.Rand, teams ...Team) (History, error) {
	w, err := newWorld(lab, setup, random)
	if err != nil {
		return History{}, err
	}
	log := &logbook{began: time.Now()}
	log.add(w.kind.describe())
	crowd := startCrowd(ctx, w, log, teams)
	recovered, err := play(ctx, w, crowd, log)
	tallies, errClients := crowd.stop()
	return History{Log: log.lines, Tallies: tallies, Recovered: recovered}, errors.Join(err, errClients)
}

func play(ctx context.Context, w *world, crowd *crowd, log *logbook) (recovered bool, err error) {
	if ready, err := awaitGrants(ctx, w, crowd); !ready {
		return false, errors.Join(errors.New("no locks before the first step"), err)
	}
	for range historySteps {
		what, err := w.takeStep()
		if log.add(what); err != nil {
			return false, err
		}
		sleep(ctx, gap(w.random))
	}
	for len(w.faults) > 0 {
		what, err := w.endFault()
		if log.add(what); err != nil {
			return false, err
		}
	}
	sleep(ctx, lastWatch)
	return awaitGrants(ctx, w, crowd)
}

// gap returns the time until the next step. It lets that step strike in the middle of what the servers
// do about the last one, just after a failover, or around the end of a pause.
func gap(random *rand.Rand) time.Duration {
	switch n := random.IntN(10); {
	case n < 5:
		return between(random, 0, time.Second)
	case n < 8:
		return between(random, 2*time.Second, 6*time.Second)
	default:
		return between(random, 10*time.Second, 24*time.Second)
	}
}

func between(random *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(random.Int64N(int64(most-least)))
}

func pick[T any](random *rand.Rand, among []T) T { return among[random.IntN(len(among))] }

// awaitGrants reports whether each team gets another lock. That is an error only if the servers have
// had one master for the whole time of a recovery.
func awaitGrants(ctx context.Context, w *world, crowd *crowd) (bool, error) {
	before, began := crowd.grants(), time.Now()
	for state, since := "", began; ctx.Err() == nil; sleep(ctx, time.Second) {
		waiting := -1
		for team, n := range crowd.grants() {
			if n == before[team] {
				waiting = team
			}
		}
		if now := w.kind.settledState(); now != state {
			state, since = now, time.Now()
		}
		switch {
		case waiting < 0:
			return true, nil
		case state != "" && time.Since(since) > recovery:
			return false, fmt.Errorf("team %q gets no lock from healthy servers: %w", crowd.teams[waiting].Name, crowd.lastError(waiting))
		case state == "" && time.Since(began) > recovery, time.Since(began) > 3*recovery:
			return false, nil
		}
	}
	return false, ctx.Err()
}

// A logbook is safe for concurrent use.
type logbook struct {
	began time.Time

	mu    sync.Mutex
	lines []string
}

func (l *logbook) add(what string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, fmt.Sprintf("%5.1fs %s", time.Since(l.began).Seconds(), what))
}
