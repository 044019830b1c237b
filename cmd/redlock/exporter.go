package main

import (
	"context"
	"log/slog"
	"net"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/cmd/redlock/internal/exporter"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/redlock"
)

const showsOtherData = "without a key prefix or a pattern, the exporter can show the keys of other data, such as the ids of logins, " +
	"to everybody who reaches it; give it a pattern of your locks' names, as in 'order:*', or '*' if the database has only locks"

func newExporter(after rest) *cli.Command {
	return &cli.Command{
		Name:      "exporter",
		Usage:     "serve metrics for Prometheus, and a status page",
		ArgsUsage: "[PATTERN]",
		Description: `Shows the locks of all clients, whatever library or language they use, and the state of
the nodes: at /metrics for Prometheus, and at / for people. PATTERN limits the locks as
in redlock list. /healthz answers for as long as the exporter runs.

It changes no lock of yours. Every 15 seconds it acquires and releases a lock with a
random name on each node, as redlock check does. With a guard, it also asks each node
every 2 seconds whether the guard pauses new locks. It begins no pause of the default
guard, but shows the finding "prepare" if one is due.

It never shows a token. But it does show the names of locks and the labels of their
holders to everybody who can reach the address. It is a loopback address unless --listen
says otherwise.

Without a key prefix, it takes other data with a TTL for locks, and shows their keys too,
such as the ids of logins. So give it a pattern then, as in: redlock exporter 'order:*'`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "listen", Usage: "the `ADDRESS` to serve on", Value: "127.0.0.1:9379"},
			everyFlag(),
		},
		Action: func(ctx context.Context, c *cli.Command) error {
			locker, err := connect(ctx, c, logger(c), clientDefaults(c))
			if err != nil {
				return err
			}
			defer func() { _ = locker.Close() }() // It holds no lock whose release could fail.

			pattern, err := after.pattern(c)
			if err != nil {
				return err
			}

			if _, _, err := net.SplitHostPort(c.String("listen")); err != nil {
				return usage("exporter: --listen: %w", err)
			}
			listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", c.String("listen"))
			if err != nil {
				return err
			}

			if pattern == "" && lacksKeyPrefix(locker) {
				loggerAt(c, slog.LevelWarn).Warn(showsOtherData)
			}
			return exporter.Serve(ctx, listener, locker, pattern, c.Duration("every"), c.Root().Writer)
		},
	}
}

// lacksKeyPrefix reports whether the Locker's list of nodes, or either list of a move, has no key prefix.
func lacksKeyPrefix(locker *redlock.Locker) bool {
	c := node.SetOf(locker).Locker
	return c.KeyPrefix == "" || c.Previous != nil && c.Previous.KeyPrefix == ""
}
