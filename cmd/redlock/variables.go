package main

import (
	"cmp"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/pool"
)

const envPrefix = "REDLOCK_"

// The settings that have a variable, but no flag of [nodeFlags].
const (
	flagTTL         = "ttl"
	settingPassword = "password" // Every user could read a flag.
)

// warnOfIgnoredVariables warns of each variable that may be meant as a setting which is not given.
// Other unknown variables pass in silence, because scripts, Kubernetes and redlock run define
// their own with this prefix, and cron mails every warning.
func warnOfIgnoredVariables(c *cli.Command) {
	given := func(flag string) bool {
		setting, ofPrevious := strings.CutPrefix(flag, previous)
		return c.IsSet(flag) || os.Getenv(variableOf(flag)) != "" || ofPrevious && givesPrevious(c, setting)
	}
	log := loggerAt(c, slog.LevelWarn)
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		flags := flagsMeantBy(name)
		if value == "" { // Only for the previous list is that a setting.
			flags = slices.DeleteFunc(flags, func(flag string) bool { return !strings.HasPrefix(flag, previous) })
		}
		if len(flags) == 0 || slices.ContainsFunc(flags, given) {
			continue
		}
		meant := make([]string, len(flags))
		for i, flag := range flags {
			meant[i] = variableOf(flag)
		}
		log.Warn("ignoring a variable that looks misspelt", "variable", elide(name, maxWord), "did_you_mean", strings.Join(meant, " or "))
	}
	for _, f := range c.Flags {
		if flag := f.Names()[0]; os.Getenv(variableOf(flag)) != "" && !c.IsSet(flag) {
			log.Warn("ignoring a variable, because this flag has none", "variable", variableOf(flag), "flag", "--"+flag)
		}
	}
}

// warnOfIgnoredDatabase warns of a variable for the database, which only an address can select. A
// script may set the variable to build its addresses, which is no mistake.
func warnOfIgnoredDatabase(c *cli.Command, addrs []string) {
	for _, name := range []string{envPrefix + "DB", envPrefix + "DATABASE"} {
		db, err := strconv.Atoi(os.Getenv(name))
		selects := func(addr string) bool { a, _ := pool.ParseAddress(addr); return a.Database == db }
		if err == nil && !slices.ContainsFunc(addrs, selects) {
			loggerAt(c, slog.LevelWarn).Warn("ignoring a variable; give the database in the address, as in redis://host:6379/2", "variable", name)
		}
	}
}

// beyondAPrefix matches the signs of a comment or of another assignment, which crontabs and
// environment files keep as part of a value. A prefix such as "team#1:" has none.
var beyondAPrefix = regexp.MustCompile(`\s|\W#|^=`)

// warnOfMisreadPrefixes warns of a key prefix that is probably not what its author meant. The prefix
// is neither cut nor refused, because machines that share the mistake do exclude each other.
func warnOfMisreadPrefixes(c *cli.Command) {
	log := loggerAt(c, slog.LevelWarn)
	for _, flag := range []string{flagKeyPrefix, previous + flagKeyPrefix} {
		prefix, err := keyPrefix(c, flag)
		source := slog.String("variable", variableOf(flag))
		if c.IsSet(flag) {
			source = slog.String("flag", "--"+flag)
		}
		// The value is not shown, because another assignment on its line may be a password.
		const effect = ", so a client with the intended prefix can hold the same lock"
		switch {
		case err != nil: // The command ends with that error.
		case prefix != trimStray(prefix):
			log.Warn("using a key prefix that has a space, quotes or an invisible character at one end"+effect, source)
		case unexpanded.MatchString(prefix):
			log.Warn("using a key prefix that seems to include an unexpanded variable or command"+effect, source)
		case !c.IsSet(flag) && beyondAPrefix.MatchString(prefix):
			log.Warn("using a key prefix that seems to include a comment or a second setting"+effect+
				"; give each comment and setting its own line, or use --"+flag+" if it is meant", source)
		}
	}
}

// variableOf returns the variable that is named after a flag or a setting.
func variableOf(flag string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// settings returns the names of everything that has a variable.
func settings() []string {
	all := []string{flagTTL, settingPassword, previous + settingPassword}
	for _, f := range nodeFlags() {
		all = append(all, f.Names()[0])
	}
	return all
}

// synonyms are words that people use instead of ours.
var synonyms = map[string]string{"OLD": "PREVIOUS", "PREV": "PREVIOUS", "NAMESPACE": "PREFIX", "EXPIRY": "TTL"}

// flagsMeantBy returns the settings whose variables a name resembles: it has typos, or words that are
// missing, added or in another order. A wrong key prefix or guard fails no command, so any name with
// one of these two words counts.
func flagsMeantBy(name string) []string {
	words, all := wordsOf(name), settings()
	if i := slices.IndexFunc(all, func(flag string) bool { return variableOf(flag) == name }); i >= 0 {
		return all[i : i+1]
	}
	if len(words) > 0 && words[0] == "EXPORT" { // Environment files keep a shell's keyword as part of the name.
		words = words[1:]
	}
	for i, word := range words {
		words[i] = cmp.Or(synonyms[word], word)
	}
	isOurs := len(words) > 1 && words[0]+"_" == envPrefix && !slices.Contains(exported, strings.Join(words, "_"))
	var misspelt, reworded, related []string
	for _, flag := range all {
		known := wordsOf(variableOf(flag))
		setting, ofPrevious := strings.CutPrefix(flag, previous)
		subject := known[len(known)-1]
		switch {
		case withinTypos(strings.Join(words, ""), strings.Join(known, ""), max(1, len(strings.ReplaceAll(setting, "-", ""))/4)):
			misspelt = append(misspelt, flag)
		case !isOurs || ofPrevious != slices.Contains(words, "PREVIOUS"):
		case containsAll(known, words), containsAll(words, known):
			reworded = append(reworded, flag)
		case (subject == "PREFIX" || subject == "GUARD") && slices.Contains(words, subject):
			related = append(related, flag)
		}
	}
	switch {
	case misspelt != nil:
		return misspelt
	case reworded != nil:
		return reworded
	}
	return related
}

// exported are the variables that redlock run gives its program, which may call redlock again.
var exported = []string{"REDLOCK_NAME", "REDLOCK_TOKEN", "REDLOCK_FENCING_TOKEN"}

// wordsOf splits a name into words, so that case and separators make no difference.
func wordsOf(name string) []string {
	return strings.FieldsFunc(strings.ToUpper(name), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

func containsAll(words, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(word string) bool { return !slices.Contains(words, word) })
}

// withinTypos reports whether at most n typos turn a into b. A typo adds, drops or replaces a byte,
// or swaps two neighbours.
func withinTypos(a, b string, n int) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	switch {
	case a == "" || b == "":
		return len(a)+len(b) <= n
	case n == 0:
		return false
	}
	swapped := len(a) > 1 && len(b) > 1 && a[0] == b[1] && a[1] == b[0]
	return withinTypos(a[1:], b, n-1) || withinTypos(a, b[1:], n-1) || withinTypos(a[1:], b[1:], n-1) ||
		swapped && withinTypos(a[2:], b[2:], n-1)
}
