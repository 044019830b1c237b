package main

import (
	"cmp"
	"log/slog"
	"net"
	"slices"
	"strings"
	"unicode"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/internal/base/errtext"
	"github.com/redquorum/go-redlock/internal/settings"
	"github.com/redquorum/go-redlock/pool"
)

// This file guesses only at mistakes that fail no command, but can give a lock two holders or repeat a
// job: those that change a key or the nodes, and those that lose a flag.

// flagIn returns the flag that a name spells, if any, and whether the name begins with a dash. Wikis and
// chats turn "--" into a long dash, which the parser takes for the beginning of a name.
func flagIn(c *cli.Command, name string) (flag string, dashed bool) {
	name = settings.TrimStray(name)
	word := trimDashes(name)
	spelt, _, _ := strings.Cut(word, "=")
	if slices.ContainsFunc(slices.Concat(c.Flags, c.Root().Flags), func(f cli.Flag) bool { return slices.Contains(f.Names(), spelt) }) {
		flag = spelt
	}
	return flag, word != name
}

func trimDashes(word string) string {
	return strings.TrimLeftFunc(word, func(r rune) bool { return unicode.Is(unicode.Dash, r) })
}

// rejectFlagsAmongNames returns an error for a name that can only be a mistyped flag. Without
// --once, say, every replica would run the job.
func rejectFlagsAmongNames(c *cli.Command, names []string) error {
	for _, name := range names {
		if name = settings.TrimStray(name); trimDashes(name) == name {
			continue // A glob can give thousands of names, and each search of the flags allocates.
		}
		if flag, _ := flagIn(c, name); flag != "" {
			return usage("run: the flag %q does not begin with plain hyphens, and would be locked as a name; type the hyphens again", flag)
		}
	}
	return nil
}

// oddity says why a name or a key prefix is probably not what its author meant, or returns "".
func oddity(text string) string {
	const effect = ", so a client with the intended one can run at the same time"
	switch {
	case text != settings.TrimStray(text):
		return "has a space, quotes or an invisible character at one end" + effect
	case settings.LooksUnexpanded(text):
		return "seems to include a variable or a command that no shell has expanded" + effect
	}
	return ""
}

func warnOfOddPrefixes(c *cli.Command, log *slog.Logger) {
	for _, flag := range []string{settings.KeyPrefix, settings.Previous + settings.KeyPrefix} {
		if why := oddity(c.String(flag)); why != "" {
			log.Warn("using a key prefix that "+why, "flag", "--"+flag)
		}
	}
}

// examinedNames bounds the work for a glob, which can give thousands. The library refuses more different names.
const examinedNames = 128

// warnOfMisreadNames warns of the first name that was probably not meant as it stands. The command
// line is valid, so it still runs.
func warnOfMisreadNames(c *cli.Command, log *slog.Logger, names []string) {
	for i, name := range names[:min(len(names), examinedNames)] {
		if doubt := cmp.Or(oddity(name), doubtAbout(c, names, i)); doubt != "" {
			word, _, _ := strings.Cut(name, "=") // A password may follow, also in a stray URL.
			word, _, _ = strings.Cut(word, "://")
			log.Warn("locking a name that "+doubt, "name", errtext.Elide(word, errtext.MaxWord))
			return
		}
	}
}

// doubtAbout says which setting one of the names may be meant as, or returns "".
func doubtAbout(c *cli.Command, names []string, i int) string {
	name := names[i]
	switch flag, dashed := flagIn(c, name); {
	case len(names) == 1: // The command needs a name, so the only one is no other kind of word.
	case dashed, len(flag) > 1 && flag != "help" && flag != flagVersion:
		return "looks like a flag; a flag begins with two plain hyphens"
	case name == "true", name == "false": // "--no-guard false" turns the guard off.
		return "looks like the value of a flag; write such values as in --fence=false"
	case i == 0 && c.IsSet(settings.KeyPrefix) && c.String(settings.KeyPrefix) == "" && strings.HasSuffix(name, ":"):
		return "looks like the key prefix; put no space after --key-prefix="
	}
	return ""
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
