package main

import (
	"context"
	"fmt"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/cmd/redlock/internal/show"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/onlooker"
	"github.com/redquorum/go-redlock/redlock/admin"
)

// newInspect returns the command inspect. It reads the permits of a semaphore in batches, and stops
// at the first batch in which all are free. Its list of readers is incomplete if a node has lost
// track of some, as after the lock's slot has moved; break then removes the unlisted ones too. A
// node whose readers cannot be read, because of an ACL or a moving slot, counts as failed.
func newInspect(after rest) *cli.Command {
	return &cli.Command{
		Name:      "inspect",
		Usage:     "show who holds a lock, node by node",
		ArgsUsage: "NAME",
		Description: `The exit status is 0 if the lock is held, 1 if it is not, and 194 if too few nodes
could say who holds it. A key without a TTL is no lock, but keeps everybody from
acquiring one of its name. The state is then "blocked", and the exit status is 1.`,
		Action: func(ctx context.Context, c *cli.Command) error {
			locker, err := connect(ctx, c, logger(c))
			if err != nil {
				return err
			}
			defer func() { _ = locker.Close() }() // It holds no lock whose release could fail.
			set := node.SetOf(locker)
			set.TakesNoLocks.Store(true) // So it begins no pause.

			name, err := after.operand(c, "name of a lock")
			if err != nil {
				return err
			}

			status, err := admin.Of(locker).Inspect(ctx, name)
			if err != nil {
				return err
			}

			out, pauses := c.Root().Writer, pausesOf(ctx, set, status)
			if c.Bool(flagJSON) {
				err = show.WriteJSON(out, show.DescribeStatus(status).WithPauses(pauses))
			} else {
				_, err = fmt.Fprint(out, show.StatusText(status), show.PausesText(status, pauses))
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
		},
	}
}

// pausesOf returns what is left of the guard's pause on each node, or 0.
func pausesOf(ctx context.Context, set *node.Set, s *admin.Status) []time.Duration {
	var replied lease.Set
	for i := range s.Nodes {
		if s.Nodes[i].Err == nil {
			replied |= 1 << i
		}
	}

	pauses := make([]time.Duration, len(s.Nodes))
	forecasts := onlooker.ForecastsFor(ctx, set, onlooker.Of(set), replied, set.KeyPrefix+s.Name)
	for i := range pauses {
		if pause := forecasts[i].Pause(); pause != nil {
			pauses[i] = pause.Left
		}
	}
	return pauses
}
