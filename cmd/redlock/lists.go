package main

import (
	"fmt"
	"strings"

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

// moveText says whether the new list is ready, if there is one.
func moveText(m *admin.Move) string {
	switch {
	case m == nil:
		return ""
	case m.Ready:
		return "\nthe new list is ready to be used alone, once no client has only the previous list\n"
	}
	return "\nthe new list is not ready: " + harmless(m.Reason) + "\n"
}

// moveReport is admin.Move in JSON.
type moveReport struct {
	Ready  bool   `json:"ready"`
	Reason string `json:"reason,omitempty"`
}
