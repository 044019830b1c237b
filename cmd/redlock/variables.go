package main

import (
	"log/slog"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/urfave/cli/v3"
)

const envPrefix = "REDLOCK_"

// warnOfMisspeltVariables warns of each variable that resembles that of a setting which is not
// given. Other unknown variables pass in silence, because scripts, Kubernetes and redlock run define
// their own with this prefix, and cron mails every warning.
func warnOfMisspeltVariables(c *cli.Command) {
	given := func(flag string) bool { return c.IsSet(flag) || os.Getenv(variableOf(flag)) != "" }
	log := loggerAt(c, slog.LevelWarn)
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		flags := flagsMeantBy(name)
		if value == "" || len(flags) == 0 || slices.ContainsFunc(flags, given) {
			continue
		}
		meant := make([]string, len(flags))
		for i, flag := range flags {
			meant[i] = variableOf(flag)
		}
		log.Warn("ignoring a variable that looks misspelt", "variable", elide(name, maxWord), "did_you_mean", strings.Join(meant, " or "))
	}
}

// variableOf returns the variable of one of the [nodeFlags].
func variableOf(flag string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// flagsMeantBy returns the flags whose variables a name resembles. Nothing else reveals that a guard
// is off, so for guards it also accepts words that are missing, added or in another order.
func flagsMeantBy(name string) []string {
	words := wordsOf(name)
	var flags []string
	for _, f := range nodeFlags() {
		flag := f.Names()[0]
		known := wordsOf(variableOf(flag))
		setting, ofPrevious := strings.CutPrefix(flag, previous)
		typos := len(strings.Join(wordsOf(setting), "")) / 4
		isGuard := (setting == flagRestartGuard || setting == flagFailoverGuard) && ofPrevious == slices.Contains(words, "PREVIOUS")
		if withinTypos(strings.Join(words, ""), strings.Join(known, ""), typos) ||
			isGuard && len(words) > 1 && words[0] == known[0] && (containsAll(known, words) || containsAll(words, known)) {
			flags = append(flags, flag)
		}
	}
	return flags
}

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
