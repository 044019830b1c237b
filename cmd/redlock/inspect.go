package main

import (
	"context"
	"fmt"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/cmd/redlock/internal/show"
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
				err = show.WriteJSON(out, show.DescribeStatus(status))
			} else {
				_, err = fmt.Fprint(out, show.StatusText(status))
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
