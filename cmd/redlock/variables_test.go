package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/internal/settings"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestEveryUnknownVariableGetsAWarningWithoutItsValue(t *testing.T) {
	for entry, shown := range map[string]string{
		"REDLOCK_FAILOVER_GAURD=4711":     "REDLOCK_FAILOVER_GAURD",
		"redlock_key_prefix=4711":         "redlock_key_prefix",
		"export REDLOCK_KEY_PREFIX=4711":  `"export REDLOCK_KEY_PREFIX"`,
		"REDLOCK_PASSWORD:4711=":          "REDLOCK_PASSWORD",
		"REDLOCK_ONCE=4711s":              "REDLOCK_ONCE",
		"REDLOCK_DB=4711":                 "REDLOCK_DB",
		"REDLOCK_PORT=4711":               "REDLOCK_PORT",
		"REDLOCK_OLD_FAILOVER_GUARD=":     "REDLOCK_OLD_FAILOVER_GUARD",
		"REDLOCK_URL=redis://:4711@a:123": "REDLOCK_URL",
	} {
		_, out, errs := program(t.Context(), []string{entry}, "list")
		assert.Empty(t, out, entry)
		assert.Regexp(t, `^[^\n]*"an unknown variable has no effect" variable=`+shown+"\nredlock: no nodes", errs)
	}
}

func TestTheVariablesOfRunAndOfKubernetesGetNoWarning(t *testing.T) {
	_, _, errs := program(t.Context(), []string{
		"REDLOCK_NAME=a", "REDLOCK_TOKEN=a", "REDLOCK_FENCING_TOKEN=1", "REDLOCK=a", "MY_REDLOCK_NODES=a",
		"REDLOCK_SERVICE_HOST=10.0.0.1", "REDLOCK_TLS_SERVICE_PORT=1", "REDLOCK_SERVICE_PORT_REDIS=1", "REDLOCK_PORT=tcp://10.0.0.1:1",
		"REDLOCK_EXPORTER_PORT_9121_TCP=tcp://10.0.0.1:9121", "REDLOCK_PORT_1_TCP_ADDR=10.0.0.1",
	}, "list")
	assert.Regexp(t, "^redlock: no nodes", errs)
}

func TestAVariableThatAsksForTLSIsRefusedBesideAPlainAddress(t *testing.T) {
	cluster := redlocktest.Start(t, 1)
	plain := "--nodes " + cluster.Addrs()[0]
	for _, entry := range []string{
		"REDLOCK_TLS=true", "REDLOCK_SSL=1", "REDLOCK_REDIS_TLS_ENABLED=yes", "REDLOCK_CA_CERT=/ca", "redlock_use_ssl=on", "REDLOCK_SCHEME=rediss",
	} {
		status, _, errs := program(t.Context(), []string{entry, "REDLOCK_PASSWORD=sesame"}, strings.Fields(plain+" list")...)
		assert.Equal(t, exitUsage, status, entry)
		assert.Contains(t, errs, "would not be encrypted", entry)
	}
	assert.Zero(t, cluster.Node(0).Commands())

	for entry, flags := range map[string]string{
		"REDLOCK_TLS=false": plain, "REDLOCK_DISABLE_TLS=true": plain, "REDLOCK_PREVIOUS_TLS=true": plain,
		"REDLOCK_TLS=true": plain + " --tls-insecure", "REDLOCK_SSL=true": "--nodes rediss://" + cluster.Addrs()[0],
	} {
		_, _, errs := program(t.Context(), []string{entry}, strings.Fields(flags+" list")...)
		assert.NotContains(t, errs, "would not be encrypted", entry)
	}
}

func TestACommentInAKeyPrefixGetsAWarning(t *testing.T) {
	for _, test := range []struct {
		variable, value, flags string
		warnings               int
	}{
		{"REDLOCK_KEY_PREFIX", "cron: # all jobs", "", 1},
		{"REDLOCK_KEY_PREFIX", "cron:\t#jobs", "", 1},
		{"REDLOCK_KEY_PREFIX", "cron:# jobs", "", 1},
		{"REDLOCK_PREVIOUS_KEY_PREFIX", "cron: # old", "", 1},
		{"REDLOCK_KEY_PREFIX", "cron:#jobs", "", 1},
		{"REDLOCK_KEY_PREFIX", "team#1:", "", 0},
		{"REDLOCK_KEY_PREFIX", "cron: # all jobs", "--key-prefix cron:", 0},
	} {
		_, _, errs := program(t.Context(), []string{test.variable + "=" + test.value}, strings.Fields(test.flags+" list")...)
		assert.Equal(t, test.warnings, strings.Count(errs, "variable="+test.variable+"\n"), "%v: %s", test, errs)
	}
}

func TestEverySettingButThePasswordHasAFlag(t *testing.T) {
	flags := []string{settings.Password, settings.Previous + settings.Password, settings.TTL, settings.OutageTolerance, settings.WaitForGuard}
	for _, f := range nodeFlags() {
		flags = append(flags, f.Names()[0])
	}
	assert.ElementsMatch(t, settings.All(), flags)
	_, help, _ := program(t.Context(), nil, "help", "run")
	for _, name := range []string{settings.KeyPrefix, settings.TTL, settings.OutageTolerance, settings.WaitForGuard} {
		assert.Contains(t, help, "[$"+settings.Variable(name)+"]")
	}
}
