package topology_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/decide/topology"
)

var (
	seed   = flag.Uint64("seed", 1, "chooses the groups and their clients")
	groups = flag.Int("groups", 200, "how many states of groups are tried")
)

// A state is what each Sentinel of a group would answer, and the master that most of them name.
type state struct {
	reports  []topology.Report
	majority string // empty if there is none
	resets   int
	names    bool // the Sentinels tell who they and their peers are
}

func endpointOf(sentinel int) string { return fmt.Sprint("s", sentinel, ":1") }

// randomState returns a group whose quorum is a majority. Each Sentinel has missed up to two
// failovers, and up to two have been reset, and have met only each other since, or nobody.
func randomState(random *rand.Rand) state {
	size := 3 + random.IntN(3)
	s := state{resets: random.IntN(3), names: random.IntN(4) > 0}
	redis6, resetsMeet, votes := random.IntN(4) == 0, random.IntN(2) == 0, map[string]int{}
	for i := range size {
		epoch := random.Uint64N(3)
		r := topology.Report{Master: topology.Nomination{Endpoint: fmt.Sprint("master", epoch, ":1"), Epoch: epoch}, Quorum: size/2 + 1}
		if random.IntN(2) == 0 {
			r.Master.RunID = fmt.Sprint("run", epoch)
		}
		for peer := range size {
			if peer != i && (i >= s.resets || resetsMeet && peer < s.resets) {
				r.Others++
				r.Peers = append(r.Peers, topology.Peer{ID: fmt.Sprint(peer), Endpoint: endpointOf(peer)})
			}
		}
		switch {
		case !s.names:
			r.Peers = nil
		case redis6:
			r.Process = fmt.Sprint("process", i)
		default:
			r.ID = fmt.Sprint(i)
		}
		if votes[r.Master.Endpoint]++; votes[r.Master.Endpoint] > size/2 {
			s.majority = r.Master.Endpoint
		}
		s.reports = append(s.reports, r)
	}
	return s
}

// A client lists some Sentinels, and each is dead or hung for it, or answers.
type client struct {
	listed []string
	said   answers
	// mustSucceed says that it can reach a majority that agrees, and can know of it.
	mustSucceed bool
}

func (s state) randomClient(random *rand.Rand) client {
	c := client{said: answers{}}
	agreeing, entry, aliases := 0, false, false
	for i, r := range s.reports {
		listed := random.IntN(2) == 0 || i == len(s.reports)-1 && len(c.listed) == 0
		if listed {
			c.listed = append(c.listed, endpointOf(i))
		}
		switch random.IntN(6) {
		case 0:
			c.said[endpointOf(i)] = dead
		case 1:
		default:
			c.said[endpointOf(i)], entry = r, entry || listed
			if r.Master.Endpoint == s.majority && (listed || s.names) {
				agreeing++
			}
			if s.names && !aliases && random.IntN(8) == 0 {
				c.listed, c.said["alias:1"], aliases = append(c.listed, "alias:1"), r, true
			}
		}
	}
	c.mustSucceed = s.resets == 0 && entry && agreeing > len(s.reports)/2
	return c
}

// Clients that get a master all get that of the true majority, so no two get different ones.
func TestUnderTheGuardOneStateOfAGroupHasOneMaster(t *testing.T) {
	random, found, polls := rand.New(rand.NewPCG(*seed, 0)), 0, 0
	for range *groups {
		s := randomState(random)
		for range 8 {
			c := s.randomClient(random)
			outcomes := inEveryOrder(c.listed, guarded, c.said)
			for _, got := range outcomes {
				wrong := got.endpoint() != s.majority && (got.err == nil || c.mustSucceed)
				if wrong || s.resets == 0 && got.endpoint() != outcomes[0].endpoint() {
					t.Fatalf("seed %d: got %q (%v), but the majority names %q\nlisted: %v\nanswers: %+v", *seed, got.endpoint(), got.err, s.majority, c.listed, c.said)
				}
				if polls++; got.err == nil {
					found++
				}
			}
		}
	}
	t.Logf("%d of %d polls found a master", found, polls)
	require.Greater(t, found, polls/10)
}
