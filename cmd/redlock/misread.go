package main

import (
	"errors"
	"log/slog"
	"os/exec"
	"slices"

	"github.com/urfave/cli/v3"
)

// flock(1) takes its command without "--". Here the words of such a command are read as more names
// and flags, which must not pass in silence.

var errNoSeparator = errors.New(`put "--" before the command`)

// helpMeantForJob reports whether -h seems to belong to the job, as in "run backup dump -h db1".
func helpMeantForJob(c *cli.Command, args []string) bool {
	return c.Name == "run" && c.Args() != nil && c.NArg() > 1 && c.Bool("help") && slices.Contains(args, "-h")
}

// warnOfMisreadNames warns of the first name that was probably not meant as one. The command line
// is valid, so it still runs.
func warnOfMisreadNames(log *slog.Logger, names []string) {
	if len(names) < 2 {
		return
	}
	for i, name := range names {
		if name == "true" || name == "false" {
			log.Warn("locking a name that looks like the value of a flag; write such values as in --fence=false", "name", name)
			return
		}
		if _, err := exec.LookPath(name); err == nil && i > 0 {
			log.Warn("locking a name that is also a program; to run it, put -- before it", "name", name)
			return
		}
	}
}
