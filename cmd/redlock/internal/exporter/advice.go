package exporter

import (
	"strings"
	"time"

	"github.com/redquorum/go-redlock/internal/settings"
	"github.com/redquorum/go-redlock/redlock"
)

// AboutVariables returns the notes that check and the status page show above the advised variables,
// which are lines for a shell. Scripts pick those lines by the word "export", so no note may have it.
func AboutVariables(variables string) []string {
	notes := []string{
		"in an environment file, write each line as NAME=value, with nothing before it and no quotes, " +
			"or the service may lock without its key prefix and guard",
	}
	_, rest, _ := strings.Cut(variables, "export "+settings.Variable(settings.OutageTolerance)+"=")
	value, _, _ := strings.Cut(rest, "\n")
	if tolerance, err := time.ParseDuration(value); err == nil && tolerance > redlock.DefaultOutageTolerance {
		notes = append(notes, "scheduled jobs ignore the tolerance, so add --long-window --wait "+value+" to --once, or WithLongWindow and WithMaxWait to DoOnce")
	}
	return notes
}
