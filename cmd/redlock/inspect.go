package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

func newInspect(after rest) *cli.Command {
	return &cli.Command{
		Name:      "inspect",
		Usage:     "show who holds a lock, node by node",
		ArgsUsage: "NAME",
		Description: `The exit status is 0 if the lock is held, 1 if it is not, and 194 if too few nodes
could say who holds it.`,
		Action: withAdmin(func(ctx context.Context, c *cli.Command, a *admin.Admin) error {
			name, err := after.operand(c, "name of a lock")
			if err != nil {
				return err
			}
			status, err := a.Inspect(ctx, name)
			if err != nil {
				return err
			}
			out := c.Root().Writer
			if c.Bool(flagJSON) {
				err = writeJSON(out, describeStatus(status))
			} else {
				_, err = fmt.Fprint(out, statusText(status))
			}
			switch {
			case err != nil:
				return err
			case status.State == admin.StateUnknown:
				return &exitError{status: exitNoQuorum}
			case status.State != admin.StateHeld:
				return &exitError{status: exitFailed}
			}
			return nil
		}),
	}
}

// operand returns the only argument that is no flag.
func (r rest) operand(c *cli.Command, what string) (string, error) {
	operands := r.operands(c)
	switch len(operands) {
	case 0:
		return "", usage("%s: no %s", c.Name, what)
	case 1:
		return operands[0], nil
	}
	return "", usage("%s: unexpected argument %s", c.Name, quoteArgument(operands[1]))
}

// statusText shows a status to people.
func statusText(s *admin.Status) string {
	var t strings.Builder
	fmt.Fprintf(&t, "%s: %s", plain(s.Name), s.State)
	switch s.State {
	case admin.StateHeld:
		fmt.Fprintf(&t, " by %s on %d of %s; TTL: %s", holderText(s), s.HeldOn(),
			plural(len(s.Nodes), "node"), ttlText(s.TTL))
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
	holders := numberHolders(s)
	for i := range s.Nodes {
		n := &s.Nodes[i]
		fmt.Fprintf(&t, "  %-*s  ", width, nodeLabel(n.Addr, n.List))
		switch {
		case n.Err != nil:
			t.WriteString(harmless(refusal.Plain(n.Err, n.Addr)))
		case n.ReaderCount > 0:
			fmt.Fprintf(&t, "%-8s %s", ttlText(n.TTL), plural(n.ReaderCount, "reader"))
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
	return fmt.Sprintf("%s has a list of %s, not %d", ownerText(d.Owner), plural(d.Theirs, "node"), d.Ours)
}

// numberHolders numbers the tokens from 1: labels need not be unique, and
// tokens are secret.
func numberHolders(s *admin.Status) map[string]int {
	numbers := make(map[string]int)
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Held && numbers[n.Token()] == 0 {
			numbers[n.Token()] = len(numbers) + 1
		}
	}
	return numbers
}

// ownerText shows an owner. A token of another library has no label.
func ownerText(owner string) string {
	if owner == "" {
		return "(no label)"
	}
	return plain(owner)
}

// ttlText shows what is left of a TTL.
func ttlText(d time.Duration) string {
	if d == admin.Forever {
		return "no end"
	}
	return d.Round(100 * time.Millisecond).String()
}

// harmless escapes unprintable characters, as in a node's error, but not line
// breaks. Unlike plain, it adds no quotes.
func harmless(text string) string {
	var b strings.Builder
	for _, r := range text {
		if r == '\n' || strconv.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

// statusReport is admin.Status in JSON. It has no tokens: who knows one can
// release the lock.
type statusReport struct {
	nameReport
	State        string             `json:"state"`
	Owner        string             `json:"owner"`
	TTL          *float64           `json:"ttl_ms"`
	FencingToken uint64             `json:"fencing_token"`
	Waiters      int                `json:"waiters"`
	HeldOn       int                `json:"held_on"`
	Quorum       int                `json:"quorum"`
	Nodes        []nodeStatusReport `json:"nodes"`
	Semaphore    *semaphoreReport   `json:"semaphore,omitempty"`
	readersReport

	PreviousQuorum int               `json:"previous_quorum,omitempty"`
	NodesDiffer    *differenceReport `json:"nodes_differ,omitempty"`
	TwoHolders     bool              `json:"two_holders,omitempty"`
}

// differenceReport is redlock.NodesDiffer in JSON.
type differenceReport struct {
	Owner  string `json:"owner"`
	Theirs int    `json:"theirs"`
	Ours   int    `json:"ours"`
}

type nodeStatusReport struct {
	Node string         `json:"node"`
	List admin.NodeList `json:"list,omitempty"`
	// Holder is 0 if nobody holds the name there, and otherwise a number that
	// is the same where the token is.
	Holder       int      `json:"holder"`
	Owner        string   `json:"owner"`
	TTL          *float64 `json:"ttl_ms"`
	FencingToken uint64   `json:"fencing_token"`
	ReaderCount  int      `json:"reader_count,omitempty"`
	Error        string   `json:"error,omitempty"`
}

func describeStatus(s *admin.Status) statusReport {
	r := statusReport{
		nameReport: describeName(s.Name), State: word(s.State), Owner: s.Owner, TTL: ttlMilliseconds(s.TTL), FencingToken: s.FencingToken,
		Waiters: s.Waiters, HeldOn: s.HeldOn(), Quorum: s.Quorum, readersReport: describeReaders(s),
		Semaphore: describeSemaphore(s.Semaphore), PreviousQuorum: s.PreviousQuorum, TwoHolders: s.TwoHolders,
	}
	if d := s.NodesDiffer; d != nil {
		r.NodesDiffer = &differenceReport{Owner: d.Owner, Theirs: d.Theirs, Ours: d.Ours}
	}
	numbers := numberHolders(s)
	for i := range s.Nodes {
		n := &s.Nodes[i]
		report := nodeStatusReport{Node: n.Addr, List: n.List, Owner: n.Owner, TTL: ttlMilliseconds(n.TTL), FencingToken: n.FencingToken, ReaderCount: n.ReaderCount}
		if n.Held {
			report.Holder = numbers[n.Token()]
		}
		if n.Err != nil {
			report.Error = n.Err.Error()
		}
		r.Nodes = append(r.Nodes, report)
	}
	return r
}

// ttlMilliseconds returns nil, null in JSON, for a key that never ends.
func ttlMilliseconds(d time.Duration) *float64 {
	if d == admin.Forever {
		return nil
	}
	ms := milliseconds(d)
	return &ms
}

// word returns a name with _ for each space.
func word(name any) string { return strings.ReplaceAll(fmt.Sprint(name), " ", "_") }
