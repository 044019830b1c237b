package redlock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/internal/errtext"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
)

// This file words errors for the person who is on call. A text begins with the cause, goes on with
// what has failed because of it, and ends with figures.

// Error returns one line, such as `redlock: "deploy" is held by web1 (waited 1s)`.
func (e *QuorumError) Error() string {
	result := strings.TrimSpace("cannot " + e.Op + " " + quoted(e.Names)) // Publish has no names.
	switch {
	case errors.Is(e.Outcome, ErrTaken):
		return sentence(e.figures(), e.interruption(), e.Detail, e.holders(), e.failures())
	case errors.Is(e.Outcome, ErrClosed):
		return sentence(e.figures(), "the Locker is closed", result)
	case errors.Is(e.Outcome, ErrLost):
		return sentence(e.figures(), e.interruption(), e.Detail, e.failures(), result)
	}
	return sentence(e.figures(), e.causes(), result)
}

// causes says why too few nodes have voted. Failures come first only if they are the reason.
func (e *QuorumError) causes() string {
	if e.Granted+e.Refused >= e.Quorum {
		return clauses(e.interruption(), e.Detail, e.failures())
	}
	if causes := clauses(e.interruption(), e.failures(), e.Detail); causes != "" {
		return causes
	}
	return "too few nodes replied"
}

// interruption says why the context has ended. A deadline is no cause if a better one is known.
func (e *QuorumError) interruption() string {
	switch {
	case e.Ended == nil, e.onlyTimedOut() && e.Outcome != nil:
		return ""
	case e.onlyTimedOut() && e.maxWaitOver:
		return "timed out"
	}
	return errtext.Of(e.Ended)
}

// onlyTimedOut reports whether a deadline has passed that has no cause with a text of its own.
func (e *QuorumError) onlyTimedOut() bool { return e.Ended == context.DeadlineExceeded } //nolint:errorlint // see above

func (e *QuorumError) holders() string {
	names, verb := e.Held, " is "
	if len(names) == 0 {
		names = e.Names
	}
	if len(names) > 1 {
		verb = " are "
	}
	state, holder := "held", "another client"
	if e.Granted > 0 && e.Refused < e.Quorum { // The votes are split.
		state = "held or wanted"
	}
	switch {
	case e.WriterWaits && e.Readers:
		holder = "readers, and a writer is waiting"
	case e.WriterWaits:
		state, holder = "reserved", "a writer that is waiting"
	case e.Readers:
		holder = "readers"
	case e.Owner != "" && `"`+e.Owner+`"` == strconv.Quote(e.Owner) && !strings.ContainsAny(e.Owner, " ;("):
		holder = e.Owner
	case e.Owner != "":
		holder = strconv.Quote(e.Owner)
	}
	if e.TTL == scripts.Forever {
		holder += ", and the key never expires"
	}
	return quoted(names) + verb + state + " by " + holder
}

// failures lists what has gone wrong on the nodes, each cause once. Other holders are in the outcome
// already, and nodes that have not replied yet matter only if the others do not explain an outage.
func (e *QuorumError) failures() string {
	overdue := errors.Is(e.Outcome, ErrNoQuorum) && e.Granted+e.Refused < e.Quorum && e.Failed <= len(e.Nodes)-e.Quorum
	var causes []string
	addrs := map[string][]string{}
	for _, n := range e.Nodes {
		pending := errors.Is(n.Err, errPending)
		if n.Err == nil || errors.Is(n.Err, errHeld) || pending && !overdue {
			continue
		}
		cause := "no reply yet"
		if !pending {
			cause = refusal.Plain(n.Err, n.Addr)
		}
		if addrs[cause] == nil {
			causes = append(causes, cause)
		}
		addrs[cause] = append(addrs[cause], n.Addr)
	}
	for i, cause := range causes {
		causes[i] += " (" + strings.Join(addrs[cause], ", ") + ")"
	}
	return clauses(causes...)
}

// figures returns how long the caller has waited, and the votes of several nodes if they tell more.
func (e *QuorumError) figures() string {
	var waited, votes string
	if rounded := e.Waited.Round(100 * time.Millisecond); rounded > 0 {
		waited = "waited " + rounded.String()
	}
	done := "succeeded"
	if e.Op == "acquire" {
		done = "granted"
	}
	var counts []string
	for i, count := range [...]int{e.Granted, e.Refused, e.Failed} {
		if count > 0 {
			counts = append(counts, strconv.Itoa(count)+" "+[...]string{done, "refused", "failed"}[i])
		}
	}
	plainlyHeld := errors.Is(e.Outcome, ErrTaken) && e.Granted+e.Failed == 0
	if len(e.Nodes) > 1 && counts != nil && !plainlyHeld {
		votes = fmt.Sprintf("%d of %d nodes needed: %s", e.Quorum, len(e.Nodes), strings.Join(counts, ", "))
	}
	if e.onlyTimedOut() && e.Outcome != nil && !e.maxWaitOver { // Programs look for these words.
		return clauses(waited, votes, e.Ended.Error())
	}
	return clauses(waited, votes)
}

func (e *NodeError) Error() string {
	if e.Err == nil {
		return e.Addr + ": " + e.Op + ": done"
	}
	return refusal.Plain(e.Err, e.Addr) + " (" + e.Addr + ")"
}

func (e *lossError) Error() string {
	const lost = ", so the lock is lost"
	var round QuorumError
	if e.cause != nil {
		round = *e.cause
	}
	switch names := quoted(e.names); {
	case e.kind == LossMaxHold:
		return sentence("", names+" was held for the maximum of "+e.maxHold.String()+lost)
	case e.kind == LossDeleted:
		return sentence(round.figures(), "the key of "+names+" was deleted, evicted or forgotten"+lost, round.failures())
	case e.kind == LossStolen:
		return sentence(round.figures(), "another client has taken "+names+lost, round.failures())
	case e.cause != nil:
		return sentence(round.figures(), round.causes(), names+" could not be renewed in time"+lost)
	default:
		return sentence("", names+" was not renewed in time"+lost)
	}
}

// sentence returns the text of an error: its clauses, and then the figures in parentheses.
func sentence(figures string, parts ...string) string {
	if figures != "" {
		figures = " (" + figures + ")"
	}
	return errtext.OneLine("redlock: " + clauses(parts...) + figures)
}

// clauses joins the parts that are not empty.
func clauses(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "; ")
}

func quoted(names []string) string {
	texts := make([]string, len(names))
	for i, name := range names {
		texts[i] = strconv.Quote(name)
	}
	return strings.Join(texts, ", ")
}
