package main

import (
	"errors"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/internal/base/errtext"
	"github.com/redquorum/go-redlock/internal/base/secret"
	"github.com/redquorum/go-redlock/internal/settings"
)

// This file refuses the slips that would run the wrong command, or store or show a password.

// rejectMisplacedValues returns an error for a password that has become the value of a flag, and for a flag that has, as
// in "--owner $UNSET --once 50s". That flag would be lost, and its own value would be locked as a name.
func rejectMisplacedValues(c *cli.Command) error {
	for _, setting := range []string{settings.KeyPrefix, settings.Previous + settings.KeyPrefix} {
		if variable := settings.Variable(setting); hasOwnPassword(os.Getenv(variable)) {
			return usage("%s: the value includes a password (not shown), which does not belong there", variable)
		}
	}

	isFlag := func(value string) bool { return strings.HasPrefix(value, "--") || spellsFlag(c, value) }
	for _, f := range slices.Concat(c.Flags, c.Root().Flags) {
		flag := f.Names()[0]
		value, _ := f.Get().(string)
		isStored := flag == "owner" || strings.HasSuffix(flag, settings.KeyPrefix)

		switch {
		case isFlag(value), flag == flagName && slices.ContainsFunc(c.StringSlice(flag), isFlag):
			return usage("--%s: the value is another flag (not shown, as it may have a password); the intended value may be an empty variable without quotes", flag)
		case secret.HasPassword(value), isStored && hasOwnPassword(value):
			return usage("--%s: the value includes a password (not shown), which does not belong there", flag)
		}
	}
	return nil
}

// spellsFlag reports whether a value is one of the command's flags. A short flag may be joined to its
// own value or to more flags, as in -w5.
func spellsFlag(c *cli.Command, value string) bool {
	long, dashed := flagIn(c, value)
	return dashed && (long != "" || splitShortFlags(slices.Concat(c.Flags, c.Root().Flags), value) != nil)
}

// hasOwnPassword reports whether a word is the password of the nodes, or includes one that is too long for a chance. A short
// one, such as "test", can even be a whole name.
func hasOwnPassword(word string) bool {
	const shortestAsWhole, shortestAsPart = 8, 12
	return slices.ContainsFunc([]string{settings.Password, settings.Previous + settings.Password}, func(setting string) bool {
		password := os.Getenv(settings.Variable(setting))
		return (len(password) >= shortestAsWhole && word == password) || (len(password) >= shortestAsPart && strings.Contains(word, password))
	})
}

// rejectPasswords returns an error for a name or a pattern with a password. It comes before any message that shows them.
func rejectPasswords(c *cli.Command, words []string) error {
	if !slices.ContainsFunc(words, secret.HasPassword) && !slices.ContainsFunc(words, hasOwnPassword) {
		return nil
	}
	return usage("%s: an argument includes a password (not shown), and would be taken for a name; "+
		"put quotes around a list of nodes, and set variables before the word redlock", c.Name)
}

// rejectCommandAmongNames returns an error if one of several names may be meant as a program, or as a variable. As in
// flock(1), the command may be meant to begin there, and the "--" to be one of its own arguments.
func rejectCommandAmongNames(c *cli.Command) error {
	words := c.Args().Slice()
	if len(words)+len(c.StringSlice(flagName)) < 2 {
		return nil
	}

	assignment := regexp.MustCompile(`^[A-Z][A-Z0-9_]*=`)
	for i, word := range words[:min(len(words), examinedNames)] {
		if variable := assignment.FindString(word); variable != "" { // Its value may be a secret.
			return usage(`run: nothing was run, because %s… looks like a variable; set it before the word redlock, `+
				`or to lock it as a name, write "--%s" before it`, errtext.Elide(variable, errtext.MaxWord), flagName)
		}

		program, _, _ := strings.Cut(word, " ") // The whole command may be in quotes.
		isLockName := i == 0 && !c.IsSet(flagName)
		isScript := isScriptName(program) && (i == 0 || !isScriptName(words[0])) // A glob of scripts begins with the first name.
		if !isLockName && !secret.HasPassword(program) && (isScript || isProgram(program)) {
			program = errtext.Elide(program, errtext.MaxWord)
			return usage(`run: nothing was run, because %q can be a name to lock or a program; `+
				`to run it, write "NAME -- %s …"; to lock it, write "--%s" before it`, program, program, flagName)
		}
	}
	return nil
}

// isScriptName also covers a script that is missing, or not executable.
func isScriptName(name string) bool {
	return slices.Contains([]string{".sh", ".py", ".rb", ".pl"}, path.Ext(name))
}

// isProgram also looks where the short PATH of cron does not.
func isProgram(name string) bool {
	dirs := []string{""}
	if !strings.Contains(name, "/") {
		dirs = append(dirs, "./", "/usr/local/bin/", "/usr/local/sbin/", "/usr/bin/", "/usr/sbin/", "/bin/", "/sbin/", "/snap/bin/")
	}
	return slices.ContainsFunc(dirs, func(dir string) bool {
		_, err := exec.LookPath(dir + name)
		return err == nil || errors.Is(err, exec.ErrDot)
	})
}

// withoutPasswordOfCommand returns the error of a command that was not found. That may be a variable, or a whole command line.
func withoutPasswordOfCommand(command string, err error) error {
	failed, ok := errors.AsType[*exec.Error](err)
	firstWord, _, _ := strings.Cut(command, "/")
	if !ok || (!secret.HasPassword(command) && !hasOwnPassword(command) && !strings.ContainsAny(firstWord, "= ")) {
		return err
	}

	cause := failed.Err
	if inPath, ok := errors.AsType[*os.PathError](cause); ok {
		cause = inPath.Err
	}
	return &exec.Error{Name: "not shown, as it may have a password; there is no shell, so give each argument by itself, and variables to env", Err: cause}
}
