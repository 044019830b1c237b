package main

import (
	"errors"
	"log/slog"
	"net"
	"os/exec"
	"slices"
	"strings"
	"unicode"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/pool"
)

// flock(1) takes its command without "--". Here the words of such a command are read as more names
// and flags, which must not pass in silence.

var errNoSeparator = errors.New(`put "--" before the command`)

// helpMeantForJob reports whether -h seems to belong to the job, as in "run backup dump -h db1".
func helpMeantForJob(c *cli.Command, args []string) bool {
	return c.Name == "run" && c.Args() != nil && c.NArg() > 1 && c.Bool("help") && slices.Contains(args, "-h")
}

// flagIn returns the flag that a name spells, if any, and whether the name begins with a dash. Wikis and
// chats turn "--" into a long dash, which the parser takes for the beginning of a name.
func flagIn(c *cli.Command, name string) (flag string, dashed bool) {
	name = trimStray(name)
	word := strings.TrimLeftFunc(name, func(r rune) bool { return unicode.Is(unicode.Dash, r) })
	spelt, _, _ := strings.Cut(word, "=")
	if slices.ContainsFunc(slices.Concat(c.Flags, c.Root().Flags), func(f cli.Flag) bool { return slices.Contains(f.Names(), spelt) }) {
		flag = spelt
	}
	return flag, word != name
}

// refuseFlagsAmongNames returns an error for a name that can only be a mistyped flag. Without
// --once, say, every replica would run the job.
func refuseFlagsAmongNames(c *cli.Command, names []string) error {
	for _, name := range names {
		if flag, dashed := flagIn(c, name); dashed && flag != "" {
			return usage("run: the flag %q does not begin with plain hyphens, and would be locked as a name; type the hyphens again", flag)
		}
	}
	return nil
}

// warnOfMisreadNames warns of the first name that was probably not meant as one. The command line
// is valid, so it still runs.
func warnOfMisreadNames(c *cli.Command, log *slog.Logger, names []string) {
	if len(names) < 2 {
		return
	}
	const examined = 128 // Each costs a search of PATH, and the library refuses more different names.
	for i, name := range names[:min(len(names), examined)] {
		if flag, dashed := flagIn(c, name); dashed || len(flag) > 1 && flag != "help" && flag != flagVersion {
			word, _, _ := strings.Cut(name, "=") // A password may follow.
			log.Warn("locking a name that looks like a flag; a flag begins with two plain hyphens", "name", elide(word, maxWord))
			return
		}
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

// nodeAmongNames reports whether the shell seems to have split a list of nodes, as in
// "run --nodes a:6379 b:6379 job". A name such as invoices:4711 is an address too, so it counts
// only if it is a URL, or shares its host or port with the only node.
func nodeAmongNames(lists, names []string) bool {
	addrs, err := pool.SplitAddresses(lists...)
	if err != nil || len(addrs) != 1 || len(names) < 2 {
		return false
	}
	node, _ := pool.ParseAddress(addrs[0]) // SplitAddresses has accepted it.
	nodeHost, nodePort, _ := net.SplitHostPort(node.Endpoint)
	return slices.ContainsFunc(names, func(name string) bool {
		a, err := pool.ParseAddress(strings.TrimSuffix(name, ","))
		host, port, _ := net.SplitHostPort(a.Endpoint)
		return err == nil && (strings.Contains(name, "://") || host == nodeHost || port == nodePort)
	})
}
