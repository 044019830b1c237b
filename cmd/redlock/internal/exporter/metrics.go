package exporter

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/redlock/admin"
)

// families are the names, descriptions and types of the metrics.
var families = []struct{ name, help, kind string }{
	{"redlock_nodes", "Nodes that are configured.", "gauge"},
	{"redlock_quorum_margin", "How many more nodes can fail before no lock can be acquired.", "gauge"},
	{"redlock_node_up", "0 if the node cannot be reached.", "gauge"},
	{"redlock_node_quarantined", "1 if a guard pauses new locks on the node.", "gauge"},
	{"redlock_node_pause_seconds", "For how long a guard still pauses new locks on the node.", "gauge"},
	{"redlock_member_state", "1 for the state of each Sentinel, master and replica behind the node.", "gauge"},
	{"redlock_verdict", "1 for the answer of redlock check to whether the setup survives the accident.", "gauge"},
	{"redlock_findings", "What redlock check finds that is not in order.", "gauge"},
	{"redlock_locks_held", "Locks that are held by any client.", "gauge"},
	{"redlock_readers", "Readers that share these locks.", "gauge"},
	{"redlock_waiters", "Processes that wait for these locks.", "gauge"},
	{"redlock_oldest_lock_seconds", "For how long the oldest of these locks has been held, as far as it was seen.", "gauge"},
	{"redlock_locks_left_out", "Held locks that the other metrics lack, because there are too many to follow.", "gauge"},
	{"redlock_other_keys", "Keys that are not shown, because they are not certainly locks of this library.", "gauge"},
	{"redlock_lock_changes_total", "Changes of locks, as redlock watch reports them.", "counter"},
}

// Metrics returns the text format of Prometheus.
func (b *Board) Metrics() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	samples := make(map[string][]string) // by the name of the metric
	add := func(name string, value any, labels string, texts ...any) {
		samples[name] = append(samples[name], fmt.Sprintf(name+labels+" %v\n", append(texts, value)...))
	}

	if len(b.nodes) > 0 {
		margin, length := b.nodes.margin()
		add("redlock_nodes", length, "")
		add("redlock_quorum_margin", margin, "")
	}
	for _, n := range b.nodes {
		add("redlock_node_up", oneIf(n.state != stateDown), "{node=%q}", n.addr)
		add("redlock_node_quarantined", oneIf(n.state == statePaused), "{node=%q}", n.addr)
		add("redlock_node_pause_seconds", int64(n.pauseLeft()/time.Second), "{node=%q}", n.addr)
	}

	counted := make(map[admin.Member]bool)
	for _, m := range b.members {
		// A cluster can remember several dead members at one address.
		if m.Seen = ""; !counted[m] {
			counted[m] = true
			// Behind a plain address, no metric names a lost replica, because a master reports only
			// the replicas that are connected.
			add("redlock_member_state", 1, "{node=%q,member=%q,role=%q,state=%q}", m.Node, shown(m.Addr), m.Role, m.State)
		}
	}

	for _, r := range b.survivalRows() {
		add("redlock_verdict", 1, "{accident=%q,survives=%q}", r.accident, r.answer)
	}

	for i, f := range b.findings {
		// There can be several findings about one clock, or about the masters of one cluster.
		same := func(g admin.Finding) bool { return g.Node == f.Node && g.Level == f.Level && g.What == f.What }
		if !slices.ContainsFunc(b.findings[:i], same) {
			add("redlock_findings", 1, "{node=%q,level=%q,what=%q}", f.Node, f.Level, f.What)
		}
	}

	held, waiters, oldest := make(map[string]int), make(map[string]int), make(map[string]float64)
	readers := make(map[string]int)
	for _, l := range b.locks {
		readers[l.label] += l.Status.ReaderCount
		held[l.label]++
		waiters[l.label] += l.Status.Waiters
		oldest[l.label] = max(oldest[l.label], time.Since(l.since).Seconds())
	}

	for _, label := range slices.Sorted(maps.Keys(b.changes)) {
		name := shown(label) // so that %q escapes no more than Prometheus allows
		if b.outage == nil { // otherwise these are not known
			add("redlock_locks_held", held[label], "{name=%q}", name)
			add("redlock_readers", readers[label], "{name=%q}", name)
			add("redlock_waiters", waiters[label], "{name=%q}", name)
			add("redlock_oldest_lock_seconds", oldest[label], "{name=%q}", name)
		}
		for _, kind := range []admin.NoticeKind{admin.NoticeAcquired, admin.NoticeReleased, admin.NoticeExpired} {
			add("redlock_lock_changes_total", b.changes[label][kind], "{kind=%q,name=%q}", kind, name)
		}
	}

	if b.outage == nil {
		add("redlock_locks_left_out", b.leftOut.Locks, "")
		add("redlock_other_keys", b.leftOut.OtherKeys, "")
	}

	var text strings.Builder
	for _, f := range families {
		fmt.Fprintf(&text, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", f.name, f.help, f.kind)
		text.WriteString(strings.Join(samples[f.name], ""))
	}
	return text.String()
}

func oneIf(yes bool) int {
	if yes {
		return 1
	}
	return 0
}
