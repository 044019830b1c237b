package exporter

import (
	"fmt"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/redlock/admin"
)

// During a move there are two lists of nodes, and a lock needs a majority of each.

var listNames = map[admin.NodeList]string{admin.ListNew: "new list", admin.ListPrevious: "previous list", admin.ListBoth: "both lists"}

func (l nodeList) lists() lease.Lists {
	return lease.Lists{
		Current:  l.where(func(n nodeRow) bool { return n.list != admin.ListPrevious }),
		Previous: l.where(func(n nodeRow) bool { return n.list == admin.ListPrevious || n.list == admin.ListBoth }),
	}
}

// margin is [lease.Lists.Margin] for the nodes that grant locks.
func (l nodeList) margin() (margin, length int) { return l.lists().Margin(l.able()) }

// pausedFor returns how long it takes until a quorum grants locks. It returns false if the end
// of all pauses is not enough for that.
func (l nodeList) pausedFor() (time.Duration, bool) {
	for _, wait := range append([]time.Duration{0}, l.pauses()...) {
		if l.lists().Quorum(l.able() | l.where(func(n nodeRow) bool { return n.state == statePaused && n.pauseLeft() <= wait })) {
			return wait, true
		}
	}
	return 0, false
}

// shortages describes those of two lists in which no majority grants locks.
func (l nodeList) shortages() string {
	var texts []string
	name := admin.ListNew
	for list := range l.lists().All {
		if able := l.able() & list; !able.MostOf(list) {
			texts = append(texts, fmt.Sprintf("only %d of %d nodes of the %s grant locks", able.Len(), list.Len(), listNames[name]))
		}
		name = admin.ListPrevious
	}
	return strings.Join(texts, ", and ")
}

// moveRows returns nothing without a move.
func moveRows(r *admin.Report) []verdictRow {
	if r.Move == nil {
		return nil
	}
	const lead = "A move is under way, and the accidents below are about the new list. At present, "
	level, sentences := Readiness(r)
	return []verdictRow{{level, lead + strings.Join(sentences, "; ") + "."}}
}
