package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/redlock/admin"
)

func newCheck(after rest) *cli.Command {
	return &cli.Command{
		Name:  "check",
		Usage: "check whether the nodes are fit to hold locks",
		Description: `Looks at the settings and the state of every node, and acquires, renews and releases
a lock with a random name there. Each finding says what is wrong, what it endangers,
and how to fix it. The verdict says which accidents the setup survives, and which
change would help most. Give check the guards that your clients have.

The exit status is 1 if there are errors, and with --strict also if there are
warnings. A warning becomes a problem when something else fails.`,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "strict", Usage: "the exit status is 1 for warnings as well"},
		},
		Action: withAdmin(func(ctx context.Context, c *cli.Command, a *admin.Admin) error {
			if operands := after.operands(c); len(operands) > 0 {
				return usage("check: unexpected argument %s", quoteArgument(operands[0]))
			}
			report, err := a.Check(ctx)
			if err != nil {
				return err
			}
			out := c.Root().Writer
			if c.Bool(flagJSON) {
				err = writeJSON(out, describeReport(report))
			} else {
				_, err = io.WriteString(out, reportText(report))
			}
			limit := admin.LevelError
			if c.Bool("strict") {
				limit = admin.LevelWarning
			}
			if err == nil && report.Worst() >= limit {
				err = &exitError{status: exitFailed}
			}
			return err
		}),
	}
}

// reportText shows a report to people: the nodes that reply, and a paragraph for each problem,
// the worst first, with the nodes that have it.
func reportText(r *admin.Report) string {
	var t strings.Builder
	for _, f := range r.Findings {
		if f.Level == admin.LevelOK {
			fmt.Fprintf(&t, "%s  %s\n", f.Node, harmless(f.Seen))
		}
	}
	counts := make(map[admin.Level]int)
	for level := admin.LevelError; level > admin.LevelOK; level-- {
		for i, f := range r.Findings {
			same := func(other admin.Finding) bool {
				return other.Level == level && other.What == f.What && other.Fix == f.Fix
			}
			if f.Level != level || slices.ContainsFunc(r.Findings[:i], same) {
				continue
			}
			counts[level]++
			fmt.Fprintf(&t, "\n%s: %s\n", level, f.What)
			for _, other := range r.Findings[i:] {
				if same(other) {
					fmt.Fprintf(&t, "  %s  %s\n", other.Node, harmless(other.Seen))
				}
			}
			fmt.Fprintf(&t, "  endangers %s\n  to fix it, %s\n", f.Endangers, f.Fix)
		}
	}
	fmt.Fprintf(&t, "\n%s, %s, %s\n",
		plural(counts[admin.LevelError], "error"), plural(counts[admin.LevelWarning], "warning"), plural(counts[admin.LevelInfo], "info"))
	return t.String() + verdictText(&r.Verdict)
}

func verdictText(v *admin.Verdict) string {
	text := fmt.Sprintf(`
verdict, if every client has the same guards as this command:
  locks are available after the loss of a server  %s
  one holder at a time after a crash and restart  %s
  one holder at a time after a failover           %s
  one holder at a time after FLUSHALL             %s
  one holder at a time when memory is full        %s
`, v.NodeLoss, v.Restart, v.Failover, v.Flush, v.FullMemory)
	if v.Advice != "" {
		text += "what would help most: " + v.Advice + "\n"
	}
	return text
}

type checkReport struct {
	Worst    string          `json:"worst"`
	Findings []findingReport `json:"findings"`
	Verdict  verdictReport   `json:"verdict"`
}

type verdictReport struct {
	NodeLoss   admin.Survival `json:"node_loss"`
	Restart    admin.Survival `json:"restart"`
	Failover   admin.Survival `json:"failover"`
	Flush      admin.Survival `json:"flush"`
	FullMemory admin.Survival `json:"full_memory"`
	Advice     string         `json:"advice,omitempty"`
}

type findingReport struct {
	Level     string `json:"level"`
	Node      string `json:"node"`
	What      string `json:"what"`
	Seen      string `json:"seen"`
	Endangers string `json:"endangers,omitempty"`
	Fix       string `json:"fix,omitempty"`
}

func describeReport(r *admin.Report) checkReport {
	report := checkReport{Worst: word(r.Worst()), Verdict: verdictReport(r.Verdict)}
	for i := range r.Findings {
		f := &r.Findings[i]
		report.Findings = append(report.Findings, findingReport{word(f.Level), f.Node, f.What, f.Seen, f.Endangers, f.Fix})
	}
	return report
}
