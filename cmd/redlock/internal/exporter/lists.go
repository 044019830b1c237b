package exporter

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/redlock/admin"
)

// During a move there are two lists of nodes, and a lock needs a majority of each.

var listNames = map[admin.NodeList]string{admin.ListNew: "new list", admin.ListPrevious: "previous list", admin.ListBoth: "both lists"}

// lists returns the only list, or the new one and then the previous one.
func (b *Board) lists() []nodeList {
	if len(b.nodes) == 0 || b.nodes[0].list == "" {
		return []nodeList{b.nodes}
	}
	without := func(other admin.NodeList) nodeList {
		return slices.DeleteFunc(slices.Clone(b.nodes), func(n nodeRow) bool { return n.list == other })
	}
	return []nodeList{without(admin.ListPrevious), without(admin.ListNew)}
}

// margin returns how many more nodes can fail, whichever they are, before no lock can be acquired.
func (b *Board) margin() int {
	margin := len(b.nodes)
	for _, l := range b.lists() {
		margin = min(margin, l.margin())
	}
	return margin
}

// pausedFor is [nodeList.pausedFor] for a majority of each list.
func (b *Board) pausedFor() (longest time.Duration, ends bool) {
	for _, l := range b.lists() {
		wait, ends := l.pausedFor()
		if !ends {
			return 0, false
		}
		longest = max(longest, wait)
	}
	return longest, true
}

// shortages describes those of two lists in which no majority grants locks.
func (b *Board) shortages() string {
	var texts []string
	for i, l := range b.lists() {
		if name := [...]admin.NodeList{admin.ListNew, admin.ListPrevious}[i]; l.margin() < 0 {
			texts = append(texts, fmt.Sprintf("only %d of %d nodes of the %s grant locks", l.able(), len(l), listNames[name]))
		}
	}
	return strings.Join(texts, ", and ")
}

func moveRow(m *admin.Move) verdictRow {
	const lead = "A move is under way, and the accidents below are about the new list. It is "
	if m.Ready {
		return verdictRow{admin.LevelOK, lead + "ready to be used alone."}
	}
	return verdictRow{admin.LevelWarning, lead + "not ready: " + m.Reason}
}
