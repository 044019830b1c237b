package sim_test

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

// Random histories hardly ever line up what these episodes do. A holder with a short TTL has two nodes of
// three. The third votes for a rival with a long TTL, whose other commands are stalled, and forgets that
// vote. If the holder got its keys onto the third node, it could do without the second, where the rival's
// command then arrives. Both would have a quorum.

const (
	firstNode, secondNode, thirdNode = 0, 1, 2
	holdingClient, rivalClient       = 0, 1

	holderTTL = 1500 * time.Millisecond
	// rivalStall is long enough for the holder to reach the third node, and for its key on the second to expire.
	rivalStall = 4 * time.Second
	// holderLinger is for how much longer the failover guard keeps that key.
	holderLinger = 4 * time.Second
)

func TestAHolderDoesNotReplaceAForgottenVote(t *testing.T) {
	searchVotes(t, func(v *forgottenVote) {
		v.cutHolder(thirdNode, true)
		time.Sleep(holderTTL + holderLinger + time.Second) // The promise of that node ends, and its key lingers no more.
		v.stallRival()

		if v.random.IntN(2) == 0 {
			v.evict(thirdNode, siteLock)
		} else {
			v.restart(thirdNode, 0, true)
		}
		v.cutHolder(thirdNode, false)
	})
}

// The holder may pass one pause, but its command arrives during the next.
func TestALateRestorationDoesNotReplaceAForgottenVote(t *testing.T) {
	searchVotes(t, func(v *forgottenVote) {
		arrival := time.Now().Add(v.guard.pause + 2*time.Second)
		v.mu.Lock()
		v.passArrives = arrival
		v.mu.Unlock()
		v.evict(thirdNode, siteLock)

		time.Sleep(time.Until(arrival) - time.Second/2)
		v.stallRival()
		v.evict(thirdNode, siteLock)
		time.Sleep(time.Until(arrival))
		v.cutHolder(thirdNode, false)
	})
}

// A forgottenVote is a site with faults that are aimed at the holder and its rival.
type forgottenVote struct {
	*site
	rival    *redlock.Locker
	attempts sync.WaitGroup

	// The record's mutex guards the rest.
	cut          [3]bool   // These nodes get no calls of the holder.
	passArrives  time.Time // The holder's first call with a pass is stalled until then, and cuts it off.
	rivalArrives time.Time // The rival's calls to the first two nodes are stalled until then.
}

// searchVotes plays an episode that ends with a stalled rival whose vote is forgotten.
func searchVotes(t *testing.T, episode func(*forgottenVote)) {
	t.Helper()
	for _, g := range []guard{underRestartGuard, underFailoverGuard} {
		t.Run(g.name, func(t *testing.T) {
			s := newSearch(t, 16, func(seed uint64) *record { return playForgottenVote(seed, g, episode) })
			s.require(t, s.run(t))
			require.Equal(t, s.counts["histories"], s.counts["votes for the rival"], "the episode no longer leads there")
		})
	}
}

func playForgottenVote(seed uint64, g guard, episode func(*forgottenVote)) *record {
	v := &forgottenVote{site: newSite(seed, g, 3)}
	v.unfenced = true // The rival would fail at the second round of fencing, which needs its forgotten key.
	v.cluster.SetSteady()
	for node := range v.pairs {
		v.master(node).Intercept = v.intercept
	}
	v.rival = v.join(rivalClient, redlock.WithNodeTimeout(siteGuard*9/10))

	role := []redlock.LockOption{redlock.WithTTL(holderTTL)}
	if v.random.IntN(3) == 0 {
		role = append(role, asReader...)
	}
	v.hold(holdingClient, v.join(holdingClient), role...)
	time.Sleep(between(v.random, 0, holderTTL))

	episode(v)
	time.Sleep(holderTTL)
	v.cutHolder(secondNode, true)
	v.attempts.Wait()
	return v.end()
}

func (v *forgottenVote) cutHolder(node int, on bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.cut[node] = on
}

// stallRival begins the rival's attempt, and returns when the third node has voted.
func (v *forgottenVote) stallRival() {
	stall := rivalStall
	if v.guard.name == failoverGuard {
		stall += holderLinger
	}

	v.mu.Lock()
	v.rivalArrives = time.Now().Add(stall)
	v.mu.Unlock()
	v.attempts.Go(func() { v.try(rivalClient, v.rival) })

	time.Sleep(100 * time.Millisecond)
	v.master(thirdNode).Store(func(s *sim.Store) {
		if _, ttl, _ := s.Get(siteLock); ttl > siteGuard-time.Second {
			v.count("votes for the rival")
		}
	})
}

func (v *forgottenVote) intercept(node, client int, script *scripts.Script, _, args []string) sim.Mishap {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case client == rivalClient && node != thirdNode && script.CanSetKeys():
		return sim.Mishap{Delay: max(0, time.Until(v.rivalArrives))}
	case client != holdingClient:
	case v.cut[node]:
		return sim.Mishap{CutBefore: true}
	case hasPass(args) && time.Now().Before(v.passArrives):
		v.cut[node] = true
		return sim.Mishap{Delay: time.Until(v.passArrives)}
	}
	return sim.Mishap{}
}
