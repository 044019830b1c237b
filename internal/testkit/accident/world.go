package accident

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// Places is how many places of the network have clients.
const Places = 3

// A world is the servers and the network of a history. Unlike a [Rig], it neither decides nor
// remembers which server is the master: it takes one step, and the servers make of it what they will.
type world struct {
	random  *rand.Rand
	network *proxy.Network
	kind    kind
	hosts   []*host // servers, and then Sentinels
	faults  []fault // that are in force

	clients  [Places]*proxy.Party
	restarts [Places][]chan<- struct{} // one for each client at the place
}

// A kind is what differs between Sentinels and a cluster.
type kind interface {
	describe() string
	site() Site
	// masterFor returns the address of the locks' master in the view of a host, or "" if it has none.
	masterFor(*host) string
	// operate gives one of an operator's commands, and describes it.
	operate() string
	// files returns those that a server may have lost when it starts again.
	files() []string
	// settledState returns "" unless all hosts agree on a master that can grant locks. The result
	// changes with everything that begins a pause.
	settledState() string
}

// A host is a server or a Sentinel.
type host struct {
	*servers.Server
	name     string
	sentinel bool
	frozen   bool
}

func (h *host) running() bool { return h.Alive() && !h.frozen }

// A fault lasts until end is called, which describes that step.
type fault struct{ end func() (string, error) }

func newWorld(lab *servers.Lab, setup Setup, random *rand.Rand) (w *world, err error) {
	w = &world{random: random}
	if w.network, err = lab.Network(); err != nil {
		return nil, err
	}
	for place := range Places {
		w.clients[place] = w.network.Client()
	}
	if setup == GuardedCluster {
		w.kind, err = startClusterWorld(w, lab)
	} else {
		w.kind, err = startSentinelWorld(w, lab)
	}
	return w, err
}

func (w *world) site(place int) Site {
	site := w.kind.site()
	site.Dial, site.nearest = w.clients[place].Dial, place
	return site
}

// takeStep ends a fault the more likely the more there are, so that locks are granted now and then.
func (w *world) takeStep() (what string, err error) {
	if w.random.IntN(3) < len(w.faults) {
		return w.endFault()
	}
	h := w.victim()
	if h == nil {
		return w.endFault()
	}
	switch n := w.random.IntN(20); {
	case n < 3:
		return w.freeze(h)
	case n < 6:
		return w.kill(h)
	case n < 12:
		return w.cutOff(h), nil
	case n < 13:
		return w.cutLink(h), nil
	case n < 14:
		return w.restartClients(), nil
	default:
		return w.kind.operate(), nil
	}
}

func (w *world) endFault() (string, error) {
	i := w.random.IntN(len(w.faults))
	f := w.faults[i]
	w.faults = slices.Delete(w.faults, i, i+1)
	return f.end()
}

// running returns the hosts that answer commands and match.
func (w *world) running(matches func(*host) bool) []*host {
	return slices.DeleteFunc(slices.Clone(w.hosts), func(h *host) bool { return !h.running() || !matches(h) })
}

func anyHost(*host) bool      { return true }
func isServer(h *host) bool   { return !h.sentinel }
func isSentinel(h *host) bool { return h.sentinel }

// victim returns a running host, or nil if there is none. Mostly it is one that some host takes for the master.
func (w *world) victim() *host {
	all := w.running(anyHost)
	if len(all) == 0 {
		return nil
	}
	if w.random.IntN(3) > 0 {
		if master := w.master(); master != nil {
			return master
		}
	}
	return pick(w.random, all)
}

// master returns a running server that a random host takes for the master, or nil.
func (w *world) master() *host {
	all := w.running(anyHost)
	for _, i := range w.random.Perm(len(all)) {
		addr := w.kind.masterFor(all[i])
		if at := slices.IndexFunc(all, func(h *host) bool { return h.Addr() == addr }); at >= 0 {
			return all[at]
		}
	}
	return nil
}

func (w *world) freeze(h *host) (string, error) {
	h.frozen = true
	w.faults = append(w.faults, fault{func() (string, error) {
		h.frozen = false
		return "thaw " + h.name, h.Thaw()
	}})
	return "freeze " + h.name, h.Freeze()
}

func (w *world) kill(h *host) (string, error) {
	w.faults = append(w.faults, fault{func() (string, error) { return w.start(h) }})
	return "kill " + h.name, h.Kill()
}

// start lets a server lose some of its files. A Sentinel keeps them, as promise 10 demands.
func (w *world) start(h *host) (string, error) {
	what := "start " + h.name
	if files := w.kind.files(); !h.sentinel && w.random.IntN(3) == 0 {
		for _, file := range files[:1+w.random.IntN(len(files))] {
			if err := h.RemoveFile(file); err != nil {
				return what, err
			}
			what += " without " + file
		}
	}
	err := h.Restart()
	if err == nil && h.sentinel {
		ignoreStalls(h.Server)
	}
	return what, err
}

// cutOff divides the hosts. Each place of clients joins one side, or reaches both.
func (w *world) cutOff(h *host) string {
	var near, far []*proxy.Party
	var with, without []string
	for _, other := range w.hosts {
		if other == h || w.random.IntN(6) == 0 {
			near, with = append(near, other.Party()), append(with, other.name)
		} else {
			far = append(far, other.Party())
		}
	}
	for place, party := range w.clients {
		switch name := fmt.Sprint("place", place); w.random.IntN(3) {
		case 0:
			near, with = append(near, party), append(with, name)
		case 1:
			far, without = append(far, party), append(without, name)
		}
	}
	return w.cut(near, far, fmt.Sprint(with, " from the other hosts and ", without))
}

// cutLink separates a host from a single host or place.
func (w *world) cutLink(h *host) string {
	if place := w.random.IntN(2 * Places); place < Places {
		return w.cut(parties(h.Server), w.clients[place:place+1], fmt.Sprint(h.name, " from place", place))
	}
	other := pick(w.random, w.hosts)
	return w.cut(parties(h.Server), parties(other.Server), h.name+" from "+other.name)
}

// cut adds a partition. Healing it also heals the ways that it shares with another.
func (w *world) cut(these, those []*proxy.Party, what string) string {
	w.network.Cut(these, those)
	w.faults = append(w.faults, fault{func() (string, error) {
		w.network.Slow(these, those, 0)
		return "heal " + what, nil
	}})
	return "cut " + what
}

func (w *world) restartClients() string {
	place := w.random.IntN(Places)
	for _, restart := range w.restarts[place] {
		select {
		case restart <- struct{}{}:
		default: // It has not obeyed the last request yet.
		}
	}
	return fmt.Sprint("restart the clients at place", place)
}

// command sends one command to a random one of the hosts, and describes that with the server's refusal.
func (w *world) command(among []*host, name string, args ...any) string {
	if len(among) == 0 {
		return "nobody can take " + name
	}
	h := pick(w.random, among)
	what := h.name + ": " + strings.TrimSpace(fmt.Sprintln(append([]any{name}, args...)...))
	if _, err := h.Do(name, args...); err != nil {
		return fmt.Sprintf("%s (%v)", what, err)
	}
	return what
}

// operateOnData gives a command that means the same behind Sentinels and in a cluster.
func (w *world) operateOnData() string {
	var target []*host
	if h := w.victim(); h != nil && isServer(h) {
		target = append(target, h)
	}
	switch w.random.IntN(4) {
	case 0:
		return w.command(target, "FLUSHALL")
	case 1:
		return w.command(target, "CLIENT", "KILL", "TYPE", pick(w.random, []string{"normal", "replica"}))
	case 2:
		return w.command(target, "CLIENT", "PAUSE", between(w.random, time.Second, 6*time.Second).Milliseconds(), "WRITE")
	default:
		return w.command(w.running(isServer), "SAVE")
	}
}

// stateOfMaster implements [kind.settledState], given the master's address and epoch in each view.
func (w *world) stateOfMaster(views []string) string {
	if views = slices.Compact(views); len(views) != 1 {
		return ""
	}
	for _, h := range w.running(func(h *host) bool { return strings.HasPrefix(views[0], h.Addr()+" ") }) {
		if fields, err := h.Info(); err == nil && fields["role"] == "master" {
			return views[0] + " " + fields["master_replid"]
		}
	}
	return ""
}
