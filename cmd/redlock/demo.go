package main

import (
	"context"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/cmd/redlock/internal/demo"
	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/settings"
)

// Nodes hang for longer than a node timeout.
const minDemo, maxDemo = 2 * time.Second, time.Hour

func newDemo(after rest) *cli.Command {
	return &cli.Command{
		Name:  "demo",
		Usage: "see a lock survive the loss of nodes",
		Description: `Contenders compete for one lock while nodes are killed and hung, never more than a
minority at once. Then the demo says whether two ever held the lock at once.

Without --nodes and REDLOCK_NODES, the nodes run inside this program, and no Redis is needed.
Real nodes are not harmed: only the demo's own connections fail. The lock has a random name.

The exit status is 0 if the lock was held, and never by two at once. Otherwise it is 1.`,
		Flags: []cli.Flag{
			&durationFlag{Name: "duration", Usage: "how long the contenders run", Value: 10 * time.Second},
		},
		Action: func(ctx context.Context, c *cli.Command) error {
			if operands := after.operands(c); len(operands) > 0 {
				return usage("demo: unexpected argument %s", quoteArgument(operands[0]))
			}
			options := demo.Options{Nodes: sourceOf(c).NodeLists(settings.Nodes), Duration: c.Duration("duration"), Out: c.Root().Writer}
			if options.Duration < minDemo || options.Duration > maxDemo {
				return usage("demo: duration of %v: want %v to %v", options.Duration, minDemo, maxDemo)
			}

			if len(options.Nodes) > 0 {
				var err error
				if options.Nodes, options.Reach, err = nodeOptions(ctx, c, logger(c)); err != nil {
					return err
				}
				// The demo restarts no server, and new ones would pause for longer than it lasts.
				options.Reach = append(options.Reach, config.Func(func(c *config.Locker) { *c = *c.WithoutGuards() }))
			}

			ok, err := demo.Run(ctx, options)
			if err == nil && !ok {
				err = &exitError{status: exitFailed}
			}
			return err
		},
	}
}
