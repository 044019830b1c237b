package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/redlock/admin"
)

// This file shows the two lists of nodes that there are during a move.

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

// moveText shows the settings of both lists, so that one that was inherited by mistake stands out, and
// says whether the new list is ready. Without a move it is empty.
func moveText(c *cli.Command, r *admin.Report) string {
	if r.Move == nil {
		return ""
	}
	text := "\nnew list:      " + listFlags{Command: c}.text() + "\nprevious list: " + listFlags{Command: c, previous: true}.text() + "\n"
	if !givesPrevious(c, flagKeyPrefix) {
		text += "warning: " + inheritedPrefix + "\n"
	}
	// To leave a cache is a reason to move, and the move does not make eviction worse.
	obstacle := func(f admin.Finding) bool { return f.Level == admin.LevelError && f.What != "eviction" }
	switch {
	case !r.Move.Ready:
		return text + "the new list is not ready: " + harmless(r.Move.Reason) + "\n"
	case slices.ContainsFunc(r.Findings, obstacle):
		return text + "the new list has no errors, but the previous one has; a lock needs both during the move\n"
	case r.Worst() == admin.LevelError:
		text += "the previous list can evict locks, as before the move; keep the move short\n"
	}
	return text + "the new list is ready to be used alone, once no client has only the previous list\n"
}

// text returns the settings on which all clients of the list must agree.
func (c listFlags) text() string {
	prefix, _ := keyPrefix(c.Command, c.name(flagKeyPrefix)) // It has been accepted before.
	guard := c.Duration(c.name(flagFailoverGuard))
	text := fmt.Sprintf("key prefix %q, failover guard %v, restart guard %v", prefix, guard, c.Duration(c.name(flagRestartGuard)))
	if guard > 0 {
		text += fmt.Sprint(", failover delay ", cmp.Or(c.failoverDelay(), connpolicy.DefaultDelay))
	}
	return text
}

// moveReport is admin.Move in JSON.
type moveReport struct {
	Ready  bool   `json:"ready"`
	Reason string `json:"reason,omitempty"`
}
