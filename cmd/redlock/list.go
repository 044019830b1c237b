package main

import (
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/redlock/admin"
)

func newList(after rest) *cli.Command {
	return &cli.Command{
		Name:      "list",
		Usage:     "list the locks that are held",
		ArgsUsage: "[PATTERN]",
		Description: `Lists the locks whose names match PATTERN, or all locks. In a pattern, * stands for
any text, ? for any byte, and [a-c] for one of these bytes.

It reads the nodes page by page, so it does not block them. On a single node, a cached
string with a TTL can look like a lock: use --key-prefix.

The list is complete as long as a quorum of nodes replies; otherwise the exit status is
194.`,
		Action: withAdmin(func(ctx context.Context, c *cli.Command, a *admin.Admin) error {
			pattern, err := after.pattern(c)
			if err != nil {
				return err
			}
			out, asJSON := c.Root().Writer, c.Bool(flagJSON)
			header := listHeader + "\n" // It waits for the first line, so that a failure prints no table.
			for status, err := range a.List(ctx, pattern) {
				switch {
				case err != nil:
				case asJSON:
					err = writeJSON(out, describeStatus(status))
				default:
					_, err = io.WriteString(out, header+listLine(status))
					header = ""
				}
				if err != nil {
					return err
				}
			}
			if !asJSON {
				_, err = io.WriteString(out, header)
			}
			return err
		}),
	}
}

// pattern returns the only argument that is no flag; it may be missing.
func (r rest) pattern(c *cli.Command) (string, error) {
	if len(r.operands(c)) == 0 {
		return "", nil
	}
	return r.operand(c, "pattern")
}

const listFormat = "%-13s  %5s  %8s  %-24s  %s"

var listHeader = fmt.Sprintf(listFormat, "STATE", "NODES", "TTL", "OWNER", "NAME")

// listLine has fixed columns, and last what may be long: it is printed before
// the next one is known.
func listLine(s *admin.Status) string {
	ttl := ""
	if s.State == admin.StateHeld {
		ttl = ttlText(s.TTL)
	}
	owner, nodes := holderText(s), fmt.Sprintf("%d/%d", s.HeldOn(), len(s.Nodes))
	if s.Token() == "" {
		owner, nodes = "several", ""
	}
	line := fmt.Sprintf(listFormat, s.State, nodes, ttl, owner, plain(s.Name))
	if d := s.NodesDiffer; d != nil {
		line += "  (warning: " + differenceText(d) + ", so the lock can have two holders)"
	}
	if s.TwoHolders {
		line += "  (warning: " + twoHolders + ")"
	}
	return line + "\n"
}
