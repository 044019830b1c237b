package admin

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/decide/outage"
	"github.com/redquorum/go-redlock/internal/decide/topology"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/redlock/admin/internal/survey"
)

// This file has what Check foresees of the guard, and what it says where the default one would do.

const (
	turnDefaultOn = "turn the default guard on in every client, by removing WithoutGuard, --no-guard and REDLOCK_NO_GUARD"
	runPrepare    = "run redlock check --prepare with your clients' variables, unless this server is a standby that will take over a master's address"
)

var errNoMajority = refusal.Transient(errors.New("the failover guard cannot verify the master, because too few witnesses agree"))

// heedForecast gives a server the failure that its trials would have had under the guard.
func (n *server) heedForecast() {
	f := &n.Forecast
	if !f.Guarded || !isDataServer(n) || n.Failed.Scripts != nil {
		f.Due = false
		return
	}

	// Only the roster shows the Sentinels' term.
	if leading, _ := n.crew.Leading(); n.crew.Failover == survey.BySentinels && leading != nil && f.Term != "" {
		f.Due = f.Due || f.Term != scripts.Term{Epoch: leading.Epoch}.String()
	}

	if err := n.foreseenRejection(); err != nil {
		n.Failed.Scripts = err
		f.Due = false
	} else if !f.Due || !errors.Is(f.Refusal, refusal.ErrRestarted) { // A pause that is due will outlast one that is under way.
		n.Failed.Scripts = f.Refusal
	}
}

// foreseenRejection returns why the trials and the roster show that the guard would not work.
func (n *server) foreseenRejection() error {
	failsOver := n.config.Node.FailoverGuard > 0
	switch {
	case n.Sharded() && failsOver:
		return n.Failed.Guardable
	case n.Sharded():
		return fmt.Errorf("%w behind %w", refusal.ErrNoRestartGuard, refusal.ErrSharded)
	case !failsOver, errors.Is(n.Forecast.Refusal, refusal.ErrNoGuard):
		return nil
	case n.config.ImpliedFailover && !n.Clustered && n.crew.Failover == survey.Unseen: // The marker needs no replication id.
		return nil
	case refusal.IsReply(n.Failed.Guardable) && !n.passes(n.Failed.Guardable):
		return fmt.Errorf("%w: %w", refusal.ErrNoGuard, n.Failed.Guardable)
	case n.needsTag():
		return n.Failed.Undeclared
	case n.crew.uncountable():
		return fmt.Errorf("%w: %w", refusal.ErrNoGuard, topology.ErrUncountable)
	case n.crew.lacksMajority():
		return errNoMajority
	}
	return nil
}

func (n *server) prepareFinding() Finding {
	length, afterEviction := refusal.RoundUp(n.Forecast.Length), runPrepare
	if !n.crew.leaving { // A cache that the locks are leaving must go on evicting.
		afterEviction = refusal.EvictionRemedies + "; then " + runPrepare
	}

	switch {
	case !n.Forecast.Due:
		return Finding{}
	case n.Forecast.Evicted:
		return Finding{
			Level: LevelError, Kind: FindingNoGrants, What: "pause",
			Seen:      fmt.Sprintf("the server has evicted keys, so the next client begins a pause of %v", length),
			Endangers: "availability: each further eviction starts the pause again",
			Fix:       n.crew.orWayOut(afterEviction),
		}
	}
	return Finding{
		Level: LevelWarning, Kind: FindingDegraded, What: "prepare",
		Seen: fmt.Sprintf("no client has begun the guard's pause of %v, which follows the first use of a server or key prefix, "+
			"a failover, a restart and a flush", length),
		Endangers: "availability: the next client waits for the whole pause",
		Fix:       runPrepare,
	}
}

// orWayOut adds to a fix how to do without the default guard, if the list has that. On a list that the
// locks are leaving, that comes first.
func (c *crew) orWayOut(fix string) string {
	switch {
	case c.wayOut == "":
		return fix
	case c.leaving:
		return "leave this server as it is: " + c.wayOut + "; otherwise, " + fix
	}
	return fix + "; or else " + c.wayOut
}

// defaultSuffices reports whether clients need no explicit guard in order to get the added one, or to keep
// what they have if that is the zero guard. Whoever has set a guard, even to 0, gets advice in those terms.
func defaultSuffices(servers []*server, added guard) bool {
	c := servers[0].config
	switch {
	case c.Guard == config.ExplicitGuard:
		return false
	case added == guard{}:
		return c.Guard == config.DefaultGuard
	case slices.ContainsFunc(servers, (*server).IsSentinel): // The advice is to give their URL.
		return added == failoverGuard
	}

	byDefault := config.Locker{}
	byDefault.Node.FailoverDelay = c.Node.FailoverDelay
	byDefault.SettleGuard(c.Nodes())
	return (added == failoverGuard) == (byDefault.Node.FailoverGuard > 0)
}

// sharedTTL returns the TTL to advise in place of a needed one, where no explicit guard allows for unequal
// TTLs. Clients that have copied one of the manual's recipes must get no shorter one from Check.
func sharedTTL(needed time.Duration) time.Duration { return max(needed, outage.ExampleTTL) }

// equalTTLsAssumption says what the default guard demands of the other clients, beside one with this TTL.
func equalTTLsAssumption(servers []*server, ttl time.Duration) string {
	line := fmt.Sprintf("a TTL or minimum hold above %v is the same in all clients of its name; otherwise a lock can get two holders", config.DefaultTTL)
	if ttl < outage.ExampleTTL && servers[0].fitting == failoverGuard {
		line += "; so if any has the longer TTL of a recipe, give that to all"
	}
	return line
}

// defaultAdvice is [guard.advice] where [defaultSuffices].
func defaultAdvice(servers []*server, added guard) advice {
	c := servers[0].config
	var a advice
	if c.Guard != config.DefaultGuard {
		a.text = turnDefaultOn
	}
	if added == failoverGuard && slices.ContainsFunc(servers, (*server).needsTag) {
		return advice{text: joinClauses(a.text, useHashTag)}
	}

	var calls []string
	current, advised := currentSettings(c), advisedSettings(servers, added)
	if advised.ttl != current.ttl && !previousRejects(servers[0].previous, advised.ttl) {
		ttl := spellTTL(advised.ttl)
		a.text = joinClauses(a.text, fmt.Sprintf("a failover takes about %v, so give all clients a TTL of %s", failoverOf(servers).allowed, ttl.shell))
		a.runFlags = ttl.flag()
		calls = append(calls, ttl.call())
	}
	if advised.tolerance != current.tolerance {
		a.text = joinClauses(a.text, adviseTolerance(advised.tolerance))
		calls = append(calls, spellTolerance(advised.tolerance).call())
	}

	a.code = strings.Join(calls, ", ")
	return a
}

// joinClauses allows the first one to be empty.
func joinClauses(first, second string) string {
	if first == "" || second == "" {
		return cmp.Or(first, second)
	}
	return first + "; " + second
}
