// Package copied takes the code that users copy through every outcome of a lock, in virtual time.
//
// The pieces are listed in pieces.go.tmpl. A test of package repocheck fills that template with the
// code of the manual and the examples, and runs it beside this file in a module of its own. So this
// file may import only what a user can.
package copied

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// A Piece is an example or a snippet.
type Piece struct {
	Name string
	Key  string // of the lock under which it works

	// These patterns are for all that the piece says: what it prints, logs, answers or returns. An empty
	// one matches nothing.
	Done     string // It claims that the work is done.
	Skipped  string // It claims that another holder does the work.
	NotBegun string // It claims that the work has had no effect, or invites a retry.

	// Unwatched says that the piece shows no context for the work, and so learns of a loss only at the release.
	Unwatched bool

	Run func(ctx context.Context, locker *redlock.Locker, s *Scene) error
}

// A Scene is one run of a piece. It stands in for the user's work, and for the packages fmt and log.
type Scene struct {
	outcome outcome
	key     string
	node    *redlocktest.Node
	locker  *redlock.Locker
	cancel  context.CancelCauseFunc // of the caller's context

	said        []string
	saidLost    bool
	begun, done bool
	overlapped  bool // The work has gone on for long without its lock.
}

// Println records what the piece says.
func (s *Scene) Println(values ...any) {
	s.said = append(s.said, strings.TrimSpace(fmt.Sprintln(values...)))
	for _, v := range values {
		if err, ok := v.(error); ok && errors.Is(err, redlock.ErrLost) {
			s.saidLost = true
		}
	}
}

// Print is like [Scene.Println].
func (s *Scene) Print(values ...any) { s.Println(values...) }

// Printf is like [Scene.Println], and ignores the format.
func (s *Scene) Printf(_ string, values ...any) { s.Println(values...) }

// Work takes at least two TTLs. It stops with an error when its context ends, as the guide demands.
func (s *Scene) Work(ctx context.Context, _ *redlock.Lock) error {
	var events outcome
	if !s.begun { // A piece that repeats its work meets them only once.
		events = s.outcome
	}
	s.begun = true
	s.cause(events.during)
	if events.fails != nil {
		return events.fails
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(time.Minute):
	}
	s.overlapped = events.lost && events.during != nil
	s.cause(events.atTheEnd)
	s.done = true
	return nil
}

func (s *Scene) cause(e event) {
	if e != nil {
		e(s)
	}
}

type event func(*Scene)

func anotherHolder(s *Scene) { s.node.Set(s.key, "another holder", 24*time.Hour) }
func outage(s *Scene)        { s.node.Stop() }
func hang(s *Scene)          { s.node.Hang() }

// failover begins a pause.
func failover(s *Scene) {
	if err := s.node.FailOver(); err != nil {
		s.Println("the failover has failed:", err)
	}
}

// staleFailover leads to a replica that has the key of an earlier holder, so the lock cannot be restored.
func staleFailover(s *Scene) {
	failover(s)
	s.node.Set(s.key, "an earlier holder", time.Second)
}

func shutdown(s *Scene) {
	go func() { _ = s.locker.Shutdown(context.Background()) }() // Only the piece's result is judged.
	synctest.Wait()
}

// siblingFails is what an errgroup does when another of its goroutines finds its own lock taken.
func siblingFails(s *Scene) { s.cancel(redlock.ErrTaken) }

// An outcome is what happens around one piece of work.
type outcome struct {
	before, during, atTheEnd event
	fails                    error // The work returns this when it is half done.
	hurried                  bool  // The caller's deadline is shorter than any wait, and than the work.

	succeeds, held, lost bool // what the piece must or may report
}

var outcomes = map[string]outcome{
	"done":                       {succeeds: true},
	"failed":                     {fails: io.ErrUnexpectedEOF},
	"an inner lock is held":      {fails: redlock.ErrTaken},
	"an inner lock is paused":    {fails: &redlock.QuorumError{Outcome: redlock.ErrNoQuorum, Pause: time.Minute}},
	"held by another":            {before: anotherHolder, held: true},
	"an outage":                  {before: outage},
	"a pause":                    {before: failover},
	"lost in a failover":         {during: staleFailover, lost: true},
	"lost in an outage":          {during: outage, lost: true},
	"lost at the last moment":    {atTheEnd: anotherHolder, lost: true},
	"a deadline during the work": {hurried: true},
	"a deadline beside a holder": {hurried: true, before: anotherHolder, held: true},
	"a deadline in an outage":    {hurried: true, before: hang},
	"a deadline in a pause":      {hurried: true, before: failover},
	"cancelled for another lock": {before: siblingFails},
	"Shutdown before the call":   {before: shutdown},
	"Shutdown during the work":   {during: shutdown},
}

// Try takes the piece through every outcome.
func (p *Piece) Try(t *testing.T) {
	t.Helper()
	for name, o := range outcomes {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := p.play(t, o)
				if fault := p.faultIn(s); fault != "" {
					t.Errorf("%s; it says %q", fault, s.said)
				}
			})
		})
	}
}

// play runs the piece after the guard's first pause.
func (p *Piece) play(t *testing.T, o outcome) *Scene {
	t.Helper()
	nodes := redlocktest.StartPiped(t, 1)
	locker, err := redlock.New(nodes.Addrs(), redlock.WithDialer(nodes.Dial), redlock.WithOutageTolerance(15*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = locker.Close() }() // It fails in an outage.
	if _, err = locker.Acquire(t.Context(), "first use"); err != nil {
		t.Fatal(err)
	}
	nodes.Node(0).StopReplication()

	limit := 3 * time.Minute
	if o.hurried {
		limit = 300 * time.Millisecond
	}
	ctx, stop := context.WithTimeout(t.Context(), limit)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	s := &Scene{outcome: o, key: p.Key, node: nodes.Node(0), locker: locker, cancel: cancel}
	s.cause(o.before)
	if err := p.Run(ctx, locker, s); err != nil {
		s.Println(err)
	}
	return s
}

// faultIn returns how the piece has misled its user, or nothing.
func (p *Piece) faultIn(s *Scene) string {
	says := func(pattern string) bool {
		return pattern != "" && regexp.MustCompile(pattern).MatchString(strings.Join(s.said, "\n"))
	}
	switch {
	case s.outcome.held && !s.begun && says(p.Skipped):
		return ""
	case s.outcome.held && s.begun:
		return "it works beside another holder"
	case s.outcome.succeeds && !says(p.Done):
		return "it fails although nothing is wrong"
	case !s.done && (says(p.Done) || says(p.Skipped)):
		return "it reports success for work that was not done"
	case s.outcome.lost && !s.saidLost:
		return "it hides a lost lock"
	case s.begun && says(p.NotBegun):
		return "it invites a retry of work that has begun"
	case s.overlapped && !p.Unwatched:
		return "its work goes on without the lock"
	}
	return ""
}
