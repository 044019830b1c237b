package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestAListOfNodesThatTheShellHasSplitIsNoticed(t *testing.T) {
	for line, want := range map[string]bool{
		"a:6379 b:6379 job":            true,
		"a:7001, a:7002, job":          true,
		"a:7001 redis://:pw@b job":     true,
		"a:6379 invoices:4711 job":     false,
		"a:6379 b:6379":                false,
		"a:6379,b:6379 cache:6379 job": false,
	} {
		words := strings.Fields(line)
		assert.Equal(t, want, nodeAmongNames(words[:1], words[1:]), line)
	}
}

func TestEmptyListsAndTheUserOfAURLAreNoUsageErrors(t *testing.T) {
	url := "redis://ann:pw@" + redlocktest.Start(t, 1).Node(0).Addr()
	status, _, errs := program(t.Context(), []string{"REDLOCK_USER=ann"}, "--nodes", ",", "--nodes", url, "list")
	assert.NotEqual(t, exitUsage, status, errs)
}

func TestOnlyAValueThatSpellsAFlagIsRefused(t *testing.T) {
	for value, isRefused := range map[string]bool{"--once": true, "--unknown": true, "-w5": true, "-web:1": false, "—try": true, "-cron-": false, "-": false, "once": false} {
		_, _, errs := program(t.Context(), nil, "run", "--owner="+value, "job", "--", os.Args[0])
		assert.Equal(t, isRefused, strings.Contains(errs, "is another flag"), "%s: %s", value, errs)
	}
}

func TestANameThatLooksLikeAFlagIsRefusedOrGetsAWarning(t *testing.T) {
	for names, want := range map[string]string{
		"—once 50s job":  `the flag "once" does not begin with plain hyphens`,
		"–-once=50s job": `the flag "once" does not`,
		"−n job":         `the flag "n" does not`,
		"job —nodes=a":   `the flag "nodes" does not`,
		"—onec 50s job":  "looks like a flag",
		"once 50s job":   "looks like a flag",
		"once":           "^redlock: no nodes",
		"a-b n":          "^redlock: no nodes",
	} {
		_, _, errs := program(t.Context(), nil, slices.Concat([]string{"run"}, strings.Fields(names), []string{"--", os.Args[0]})...)
		assert.Regexp(t, want, errs, names)
	}
}

func TestHelpOnAnUnknownCommandIsAUsageError(t *testing.T) {
	for _, line := range []string{"inpsect --help", "-h inpsect"} {
		status, _, errs := program(t.Context(), nil, strings.Fields(line)...)
		assert.Equal(t, exitUsage, status, line)
		assert.Contains(t, errs, `unknown command "inpsect"`, line)
	}
}
