package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/redquorum/go-redlock/internal/base/secret"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/token"
	"github.com/redquorum/go-redlock/redlock"
)

// A holding says where one token is.
type holding struct {
	on   lease.Set
	ttls [lease.MaxNodes]time.Duration // by node
	// marks tell what quorum the token needs. The marker of a shared lock has those of all its readers.
	marks []lease.Mark
}

// with returns the holding with one more node.
func (h holding) with(node int, ttl time.Duration, marks ...lease.Mark) holding {
	h.on |= 1 << node
	h.ttls[node] = ttl
	for _, mark := range marks {
		if !slices.Contains(h.marks, mark) {
			h.marks = append(h.marks, mark)
		}
	}
	return h
}

// winsOn reports whether the token would have its quorum if it were on these nodes.
func (h holding) winsOn(lists lease.Lists, nodes lease.Set) bool {
	return slices.ContainsFunc(h.marks, func(mark lease.Mark) bool { return lists.Won(mark, nodes) })
}

// lasts returns for how long the token keeps its quorum. Without one, it returns the shortest TTL.
func (h holding) lasts(lists lease.Lists) (ttl time.Duration, won bool) {
	longestFirst := slices.SortedFunc(h.on.All, func(x, y int) int { return cmp.Compare(h.ttls[y], h.ttls[x]) })
	var nodes lease.Set
	for _, node := range longestFirst {
		nodes, ttl = nodes|1<<node, h.ttls[node]
		if h.winsOn(lists, nodes) {
			return ttl, true
		}
	}
	return ttl, false
}

// holders returns where each token is.
func (s *Status) holders() map[string]holding {
	holders := make(map[string]holding, 1)
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Held {
			holders[n.Token()] = holders[n.Token()].with(i, n.TTL, n.holderMarks()...)
		}
	}
	return holders
}

// holderMarks returns the marks of the holders on the node. Readers that are not known may have any list.
func (n *NodeStatus) holderMarks() []lease.Mark {
	switch {
	case n.passing: // It may be the attempt of a mover.
		return []lease.Mark{lease.Mover}
	case !scripts.IsShared(n.Token()):
		return []lease.Mark{token.MarkOf(n.Token())}
	case len(n.marks) == 0 || n.gaps != readerGaps{}:
		return []lease.Mark{lease.Unmarked}
	}
	return n.marks
}

// conclude sets what follows from the reports of all nodes.
func (s *Status) conclude(lists lease.Lists) {
	var missing, endless lease.Set
	holders := s.holders()
	s.State, s.TTL, s.TwoHolders = StateUnknown, 0, false
	s.setToken("")

	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Err != nil {
			missing |= 1 << i
		}
		if !n.Held {
			continue
		}
		if n.TTL == Forever {
			endless |= 1 << i
		}

		s.compareLists(lists, i, n.Token(), n.Owner)
		// Each of two lists can have a holder. The choice must not depend on TTLs, or Watch would see
		// the holder change at each renewal.
		ttl, won := holders[n.Token()].lasts(lists)
		won = won && ttl != Forever // A key that never ends is no lock.
		s.TwoHolders = s.TwoHolders || (won && s.State == StateHeld && n.Token() != s.Token())
		if won && (s.State != StateHeld || s.Shared) {
			s.State, s.TTL = StateHeld, ttl
			s.setToken(n.Token())
		}
	}
	if s.State == StateHeld {
		return
	}

	undecided := lists.Either(missing) // These nodes may have a token that no other node shows.
	for value, h := range holders {
		undecided = undecided || h.winsOn(lists, h.on|missing)
		if len(holders) == 1 {
			s.setToken(value)
		}
	}

	switch {
	case !lists.Quorum(^endless):
		s.State, s.TTL = StateBlocked, Forever
	case undecided:
		s.State = StateUnknown
	case len(holders) == 0:
		s.State = StateFree
	case len(holders) > 1:
		s.State = StateSplit
	default:
		s.State = StateLostMajority
	}
}

// setToken takes the owner from the nodes, because [Admin.readLocks] has decided which labels may be shown.
func (s *Status) setToken(value string) {
	s.token, s.Owner, s.Shared = secret.New(value), "", scripts.IsShared(value)
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Token() == value {
			s.Owner = cmp.Or(s.Owner, n.Owner)
		}
	}
}

// compareLists sets s.NodesDiffer if a token on a node is the first to show such a holder. The marker
// of a shared lock looks like a token, but has no mark. A key that never ends is other data.
func (s *Status) compareLists(lists lease.Lists, node int, value, owner string) {
	isLock := !scripts.IsShared(value) && s.Nodes[node].TTL != Forever
	if mark := token.MarkOf(value); s.NodesDiffer == nil && isLock && lists.Conflicts(mark) {
		s.NodesDiffer = &redlock.NodesDiffer{Names: []string{s.Name}, Owner: owner, Ours: lists.Current.Len(), Theirs: int(mark)}
		s.differsAt = node
	}
}

func differenceText(d *redlock.NodesDiffer) string {
	holder := "its holder"
	if d.Owner != "" {
		holder = strconv.Quote(d.Owner)
	}
	return fmt.Sprintf("the list of nodes of %s has length %d, not %d", holder, d.Theirs, d.Ours)
}
