// Package show turns the results of the command into text for people and JSON for programs. It
// reads no flag and asks no node.
package show

import (
	"fmt"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

// StatusText shows a status to people.
func StatusText(s *admin.Status) string {
	var t strings.Builder
	fmt.Fprintf(&t, "%s: %s", Plain(s.Name), s.State)
	switch s.State {
	case admin.StateHeld:
		fmt.Fprintf(&t, " by %s on %d of %s; TTL: %s", holderText(s), s.HeldOn(),
			Plural(len(s.Nodes), "node"), ttlText(s.TTL))
	case admin.StateBlocked:
		t.WriteString(": a key without a TTL has this name. It is no lock, but nobody can acquire one while it exists")
	case admin.StateUnknown:
		fmt.Fprintf(&t, ": too few nodes could say who holds it (%s needed)", quorumText(s))
	default: // the nodes say the rest
	}
	t.WriteByte('\n')

	if d := s.NodesDiffer; d != nil {
		fmt.Fprintf(&t, "warning: %s\n  It may hold the lock whatever these nodes say, and so may another client. Give all clients the same list.\n", differenceText(d))
	}
	if s.TwoHolders {
		t.WriteString("warning: " + twoHolders + "\n")
	}
	if s.FencingToken > 0 {
		fmt.Fprintf(&t, "last fencing token: %d\n", s.FencingToken)
	}
	if s.Waiters > 0 {
		fmt.Fprintf(&t, "waiters: %d\n", s.Waiters)
	}

	width := 0
	for i := range s.Nodes {
		width = max(width, len(nodeLabel(s.Nodes[i].Addr, s.Nodes[i].List)))
	}

	holders := NumberHolders(s)
	for i := range s.Nodes {
		n := &s.Nodes[i]
		fmt.Fprintf(&t, "  %-*s  ", width, nodeLabel(n.Addr, n.List))
		switch {
		case n.Err != nil:
			t.WriteString(Harmless(refusal.Plain(n.Err, n.Addr)))
		case n.ReaderCount > 0:
			fmt.Fprintf(&t, "%-8s %s", ttlText(n.TTL), Plural(n.ReaderCount, "reader"))
		case n.Held:
			fmt.Fprintf(&t, "%-8s %s", ttlText(n.TTL), ownerText(n.Owner))
			if len(holders) > 1 {
				fmt.Fprintf(&t, " (holder %d)", holders[n.Token()])
			}
		default:
			t.WriteString("free")
		}
		t.WriteByte('\n')
	}
	return t.String() + readersText(s) + semaphoreText(s)
}

// differenceText describes a holder that has another number of nodes.
func differenceText(d *redlock.NodesDiffer) string {
	return fmt.Sprintf("%s has a list of %s, not %d", ownerText(d.Owner), Plural(d.Theirs, "node"), d.Ours)
}

// NumberHolders numbers the tokens from 1: labels need not be unique, and
// tokens are secret.
func NumberHolders(s *admin.Status) map[string]int {
	numbers := make(map[string]int)
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Held && numbers[n.Token()] == 0 {
			numbers[n.Token()] = len(numbers) + 1
		}
	}
	return numbers
}

// ownerText shows an owner. A value that is not certainly a token of ours has no label.
func ownerText(owner string) string {
	if owner == "" {
		return "(no label)"
	}
	return Plain(owner)
}

// ttlText shows what is left of a TTL.
func ttlText(d time.Duration) string {
	if d == admin.Forever {
		return "no end"
	}
	return d.Round(100 * time.Millisecond).String()
}

const listFormat = "%-13s  %5s  %8s  %-24s  %s"

// ListHeader names the columns of [ListLine].
var ListHeader = fmt.Sprintf(listFormat, "STATE", "NODES", "TTL", "OWNER", "NAME")

// ListLine has fixed columns, and last what may be long: it is printed before
// the next one is known.
func ListLine(s *admin.Status) string {
	ttl := ""
	if s.State == admin.StateHeld || s.State == admin.StateBlocked {
		ttl = ttlText(s.TTL)
	}
	owner, nodes := holderText(s), fmt.Sprintf("%d/%d", s.HeldOn(), len(s.Nodes))
	if s.Token() == "" {
		owner, nodes = "several", ""
	}

	line := fmt.Sprintf(listFormat, s.State, nodes, ttl, owner, Plain(s.Name))
	if d := s.NodesDiffer; d != nil {
		line += "  (warning: " + differenceText(d) + ", so the lock can have two holders)"
	}
	if s.TwoHolders {
		line += "  (warning: " + twoHolders + ")"
	}
	return line + "\n"
}

// LeftOutTexts says what a listing has not shown, and how to see it.
func LeftOutTexts(left admin.LeftOut) (texts []string) {
	if left.OtherKeys > 0 {
		texts = append(texts, fmt.Sprintf("left out %s, which may be data, or locks of other libraries; "+
			"to see such locks, give a key prefix or a pattern, as in 'order:*'", Plural(left.OtherKeys, "other key")))
	}
	if left.Locks > 0 {
		texts = append(texts, fmt.Sprintf("left out %s, because too many are held to follow them all; give a narrower pattern", Plural(left.Locks, "lock")))
	}
	return texts
}

// nodeLabel returns an address with its list, if there are two lists.
func nodeLabel(addr string, list admin.NodeList) string {
	if list == "" {
		return addr
	}
	suffix := " (" + string(list) + ")"
	return strings.TrimSuffix(addr, suffix) + suffix // A node of the previous list may have it already.
}

// quorumText says how many nodes make a quorum.
func quorumText(s *admin.Status) string {
	if s.PreviousQuorum == 0 {
		return fmt.Sprintf("%d of %d", s.Quorum, len(s.Nodes))
	}
	return fmt.Sprintf("%d of the new list and %d of the previous list", s.Quorum, s.PreviousQuorum)
}

// twoHolders is the warning for [admin.Status.TwoHolders].
const twoHolders = "each list has a holder of its own; unless the key is other data, old and new processes run side by side"

// Plural returns "1 node" or "3 nodes".
func Plural(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

// holderText says who holds a lock: its owner, or how many readers.
func holderText(s *admin.Status) string {
	switch {
	case !s.Shared || s.ReaderCount == 0:
		return ownerText(s.Owner)
	case s.ReadersIncomplete:
		return "at least " + Plural(s.ReaderCount, "reader")
	}
	return Plural(s.ReaderCount, "reader")
}

// readersText lists the readers of a lock, if it has any.
func readersText(s *admin.Status) string {
	if len(s.Readers) == 0 && !s.ReadersIncomplete {
		return ""
	}

	var t strings.Builder
	t.WriteString("readers:\n")
	for _, r := range s.Readers {
		fmt.Fprintf(&t, "  %d/%d  %-8s %s\n", r.HeldOn, len(s.Nodes), ttlText(r.TTL), ownerText(r.Owner))
	}
	if s.ReadersIncomplete {
		t.WriteString("  (some may be missing: a node's list is too long, incomplete or not readable)\n")
	}
	return t.String()
}

// semaphoreText describes the permits that a name has or belongs to, if there are any.
func semaphoreText(s *admin.Status) string {
	sem := s.Semaphore
	if sem == nil {
		return ""
	}

	lead := "this is a permit:"
	if sem.Name == s.Name {
		lead = "the plain lock is free, but"
	}

	state := Plural(sem.Held, "permit") + " held"
	if sem.Waiters > 0 {
		state += ", and " + Plural(sem.Waiters, "waiter") + " for any of them"
	} else {
		state = "at least " + state // Free permits can hide the holders of later ones.
	}
	return fmt.Sprintf("%s %s has %s; see redlock list %s\n", lead, Plain(sem.Name), state, shellWord(sem.Pattern()))
}

// NoticeLine has fixed columns, and last what may be long.
func NoticeLine(n admin.Notice) string {
	line := fmt.Sprintf("%s  %-9v", n.At.Format("15:04:05.000"), n.Kind)
	switch n.Kind {
	case admin.NoticeNoQuorum:
		return line + "  " + Harmless(n.Err.Error())
	case admin.NoticeQuorum:
		return line
	default:
		held := ttlText(n.Held)
		if n.HeldLonger {
			held = "≥" + held
		}
		holder := ownerText(n.Owner)
		if heldByReaders(n) {
			holder = holderText(n.Status)
		}
		return line + fmt.Sprintf("  held %-9s ttl %-8s %-24s  %s", held, ttlText(n.TTL), holder, Plain(n.Name))
	}
}

// heldByReaders reports whether the notice is about the readers in its status. After the end of a
// lock, the status is that of the successor.
func heldByReaders(n admin.Notice) bool {
	return n.Shared && n.Kind != admin.NoticeReleased && n.Kind != admin.NoticeExpired
}

// BreakText says what redlock break has done to a lock.
func BreakText(was *admin.Status, broken bool) string {
	switch {
	case !broken:
		return fmt.Sprintf("%s: nobody holds it\n%s", Plain(was.Name), semaphoreText(was))
	case was.State != admin.StateHeld:
		return fmt.Sprintf("%s: broken; its state was %v\n", Plain(was.Name), was.State)
	}
	return fmt.Sprintf("%s: broken; it was %v by %s\n", Plain(was.Name), was.State, holderText(was))
}
