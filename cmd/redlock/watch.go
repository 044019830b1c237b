package main

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/redlock/admin"
)

func newWatch(after rest) *cli.Command {
	return &cli.Command{
		Name:      "watch",
		Usage:     "watch locks being acquired and released",
		ArgsUsage: "[PATTERN]",
		Description: `Lists the locks whose names match PATTERN (see redlock list), or all locks, again and
again. It prints a line for each change:

   found      it was held already when the watch began, or when enough nodes replied again
   acquired   somebody holds it now
   released   it ended before its TTL
   expired    the TTL is over: the holder has died, or continues without a lock, or
              released it within its minimum hold. Keep --every well below the TTL, or
              each release looks like this
   stuck      it has been held for longer than --stuck
   no quorum  too few nodes reply
   quorum     enough nodes reply again

With --publish, programs can subscribe to the channel redlock:notices of any node. They
receive each line as JSON.

"held ≥5s" means: for at least 5 seconds, because it was acquired before it was seen. Locks
that begin and end between two listings are not seen. Interrupt it to end it; the exit
status is then 0.`,
		Flags: []cli.Flag{
			&durationFlag{Name: "stuck", Usage: "report locks that are held for longer than this", HideDefault: true},
			&cli.BoolFlag{Name: "publish", Usage: "also publish each line as JSON on the channel redlock:notices of all nodes"},
			everyFlag(),
		},
		Action: withAdmin(func(ctx context.Context, c *cli.Command, a *admin.Admin) error {
			pattern, err := after.pattern(c)
			if err != nil {
				return err
			}
			notices, err := a.Watch(ctx, pattern,
				admin.WithStuckAfter(c.Duration("stuck")), admin.WithInterval(c.Duration("every")))
			if err != nil {
				return err
			}
			out := c.Root().Writer
			for n := range notices {
				if n.Kind == admin.NoticeHeld {
					continue // nothing has changed
				}
				text, err := json.Marshal(describeNotice(n))
				if err != nil {
					return err
				}
				line := harmlessJSON(text)
				if !c.Bool(flagJSON) {
					line = noticeLine(n)
				}
				if _, err := fmt.Fprintln(out, line); err != nil {
					return err
				}
				if c.Bool("publish") {
					if err := a.Publish(context.WithoutCancel(ctx), string(text)); err != nil {
						status, _ := exitStatus(err)
						tell(c.Root(), fmt.Errorf("not published: %w", err), status)
					}
				}
			}
			return nil
		}),
	}
}

func everyFlag() cli.Flag {
	return &durationFlag{Name: "every", Usage: "the pause between two listings of the locks", Value: admin.DefaultInterval}
}

// noticeLine has fixed columns, and last what may be long.
func noticeLine(n admin.Notice) string {
	line := fmt.Sprintf("%s  %-9v", n.At.Format("15:04:05.000"), n.Kind)
	switch n.Kind {
	case admin.NoticeNoQuorum:
		return line + "  " + harmless(n.Err.Error())
	case admin.NoticeQuorum:
		return line
	default:
		held := ttlText(n.Held)
		if n.HeldLonger {
			held = "≥" + held
		}
		holder := ownerText(n.Owner)
		if heldByReaders(n) {
			holder = holderText(n.Status)
		}
		return line + fmt.Sprintf("  held %-9s ttl %-8s %-24s  %s", held, ttlText(n.TTL), holder, plain(n.Name))
	}
}

// heldByReaders reports whether the notice is about the readers in its status. After the end of a
// lock, the status is that of the successor.
func heldByReaders(n admin.Notice) bool {
	return n.Shared && n.Kind != admin.NoticeReleased && n.Kind != admin.NoticeExpired
}

type noticeReport struct {
	Kind string    `json:"kind"`
	At   time.Time `json:"at"`
	nameReport
	Owner      string   `json:"owner"`
	TTL        *float64 `json:"ttl_ms"`
	Held       float64  `json:"held_ms"`
	HeldLonger bool     `json:"held_longer"`
	Shared     bool     `json:"shared,omitempty"`
	Readers    int      `json:"reader_count,omitempty"`
	Error      string   `json:"error,omitempty"`
}

func describeNotice(n admin.Notice) noticeReport {
	r := noticeReport{
		Kind: word(n.Kind), At: n.At, nameReport: describeName(n.Name), Owner: n.Owner, TTL: ttlMilliseconds(n.TTL), Held: milliseconds(n.Held), HeldLonger: n.HeldLonger,
		Shared: n.Shared,
	}
	if heldByReaders(n) {
		r.Readers = n.Status.ReaderCount
	}
	if n.Err != nil {
		r.Error = n.Err.Error()
	}
	return r
}
