package main

import (
	"errors"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"unicode"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/internal/base/errtext"
	"github.com/redquorum/go-redlock/internal/settings"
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

// warnOfSwallowedFlags warns of a flag that has become the value of another, as in
// "--owner $UNSET --once 50s".
func warnOfSwallowedFlags(c *cli.Command) {
	for _, f := range slices.Concat(c.Flags, c.Root().Flags) {
		if text, ok := f.(*cli.StringFlag); ok {
			if flag := swallowedFlag(c, c.String(text.Name)); flag != "" {
				loggerAt(c, slog.LevelWarn).Warn("taking a flag for the value of another, so it has no effect; the value may be an empty variable without quotes",
					"flag", "--"+text.Name, "value", flag)
			}
		}
	}
}

// swallowedFlag returns the flag that a value spells, with its hyphens, or "". A short flag may be
// joined to its own value or to more flags, as in -w5.
func swallowedFlag(c *cli.Command, value string) string {
	if flag, dashed := flagIn(c, value); dashed && len(flag) > 1 {
		return "--" + flag
	}

	value = settings.TrimStray(value)
	if word := trimDashes(value); word != value && word != "" {
		if flag, _ := flagIn(c, word[:1]); flag != "" {
			return "-" + flag
		}
	}
	return ""
}

// warnOfFlagsAsVariables warns of a variable that is named after one of the subcommand's flags, which has none.
func warnOfFlagsAsVariables(c *cli.Command) {
	for _, f := range c.Flags {
		flag := f.Names()[0]
		if f, ok := f.(cli.DocGenerationFlag); ok && len(f.GetEnvVars()) == 0 && os.Getenv(settings.Variable(flag)) != "" && !c.IsSet(flag) {
			loggerAt(c, slog.LevelWarn).Warn("ignoring a variable, because this flag has none", "variable", settings.Variable(flag), "flag", "--"+flag)
		}
	}
}

// warnOfMisreadNames warns of the first name that was probably not meant as it stands. The command
// line is valid, so it still runs.
func warnOfMisreadNames(c *cli.Command, log *slog.Logger, names []string) {
	const examined = 128 // Each costs a search of PATH, and the library refuses more different names.
	for i, name := range names[:min(len(names), examined)] {
		if doubt := doubtAbout(c, names, i); doubt != "" {
			word, _, _ := strings.Cut(name, "=") // A password may follow, also in a stray URL.
			word, _, _ = strings.Cut(word, "://")
			log.Warn("locking a name that "+doubt, "name", errtext.Elide(word, errtext.MaxWord))
			return
		}
	}
}

// doubtAbout says what else one of the names may be meant as, or returns "".
func doubtAbout(c *cli.Command, names []string, i int) string {
	name := names[i]
	switch flag, dashed := flagIn(c, name); {
	case name != settings.TrimStray(name):
		return "has a space, quotes or an invisible character at one end, so a client with the intended name can run at the same time"
	case settings.LooksUnexpanded(name):
		return "seems to include a variable or a command that no shell has expanded"
	case len(names) == 1: // The command needs a name, so the only one is no other kind of word.
		return ""
	case dashed, len(flag) > 1 && flag != "help" && flag != flagVersion:
		return "looks like a flag; a flag begins with two plain hyphens"
	case name == "true", name == "false":
		return "looks like the value of a flag; write such values as in --fence=false"
	case strings.HasPrefix(name, settings.VariablePrefix) && strings.Contains(name, "="):
		return "looks like a variable; set variables before the word redlock"
	case i == 0 && c.IsSet(settings.KeyPrefix) && c.String(settings.KeyPrefix) == "" && strings.HasSuffix(name, ":"):
		return "looks like the key prefix; put no space after --key-prefix="
	}

	if _, err := exec.LookPath(name); err == nil && i > 0 {
		return "is also a program; to run it, put -- before it"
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
