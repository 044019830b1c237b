package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/internal/settings"
)

func TestOnlyAMisspeltVariableOnWhichExclusionDependsGetsAWarning(t *testing.T) {
	for _, test := range []struct{ names, flags, meant string }{
		{"REDLOCK_FAILOVER_GAURD REDLOCK_RESTART_GUARD", "", "REDLOCK_FAILOVER_GUARD"},
		{"REDLOK_RESTARTGUARD", "", "REDLOCK_RESTART_GUARD"},
		{"redlock_key_prefix", "", "REDLOCK_KEY_PREFIX"},
		{"export-REDLOCK_KEY_PREFIX", "", "REDLOCK_KEY_PREFIX"},
		{"_export-REDLOCK_KEY_PREFIX", "", "REDLOCK_KEY_PREFIX"},
		{"REDLOCK_FAILOVER", "", "REDLOCK_FAILOVER_GUARD or REDLOCK_FAILOVER_DELAY"},
		{"REDLOCK_RESTART_GUARD_SECONDS", "", "REDLOCK_RESTART_GUARD"},
		{"REDLOCK_GUARD", "", "REDLOCK_RESTART_GUARD or REDLOCK_FAILOVER_GUARD"},
		{"REDLOCK_GUARD REDLOCK_WAIT_FOR_GUARD", "", "REDLOCK_RESTART_GUARD or REDLOCK_FAILOVER_GUARD"},
		{"REDLOCK_PREFIX", "", "REDLOCK_KEY_PREFIX"},
		{"REDLOCK_LOCK_PREFIX", "", "REDLOCK_KEY_PREFIX"},
		{"REDLOCK_NAMESPACE", "", "REDLOCK_KEY_PREFIX"},
		{"REDLOCK_KEY", "", "REDLOCK_KEY_PREFIX"},
		{"REDLOCK_OLD_NODES", "", "REDLOCK_PREVIOUS_NODES"},
		{"REDLOCK_PREVIOUS_PREFIX", "", "REDLOCK_PREVIOUS_KEY_PREFIX"},
		{"REDLOCK_LOCK_TTL", "", "REDLOCK_TTL"},
		{"REDLOCK_TLL", "", "REDLOCK_TTL"},
		{"REDLOCK_FAILOVER_GUARD_SECONDS REDLOCK_RESTART_GUARD", "", "REDLOCK_FAILOVER_GUARD"},
		{"REDLOCK_NODE REDLOCK_WAIT_GUARD REDLOCK_NO_GAURD REDLOCK_TOLERANCE REDLOCK_PASWORD", "", ""},
		{"REDLOCK_GUARD", "--failover-guard 1m", ""},
		{"REDLOCK_KEY_PREFIX REDLOCK_KEY_PREFIX2", "", ""},
		{"REDLOCK_NAME REDLOCK_TOKEN REDLOCK_FENCING_TOKEN TEST_REDLOCK_BACKEND", "", ""},
		{"REDLOCK_SERVICE_HOST REDLOCK_PORT REDLOCK_EXPORTER_PORT_9121_TCP REDLOCK_TLS_PORT REDLOCK_FAILOVER_PORT", "", ""},
		{"REDLOCK REDLOCK_PASSWORD REDLOCK_BINARY REDLOCK_URL REDLOCK_TTL REDLOCK_WAIT REDIS_NODES", "", ""},
	} {
		var env []string
		for name := range strings.FieldsSeq(test.names) {
			env = append(env, name+"=4711s")
		}
		_, out, errs := program(t.Context(), env, strings.Fields(test.flags+" list")...)
		assert.Empty(t, out, test)
		assert.NotContains(t, errs, "4711", test)
		if test.meant == "" {
			assert.NotContains(t, errs, "misspelt", test)
		} else {
			assert.Regexp(t, "misspelt.* variable="+strings.Fields(test.names)[0]+` did_you_mean="?`+test.meant+"\"?\n", errs)
		}
	}
}

func TestAVariableThatIsNamedAfterAFlagWithoutOneGetsAWarning(t *testing.T) {
	_, _, errs := program(t.Context(), []string{"REDLOCK_ONCE=50s", "REDLOCK_TTL=10s"}, "run", "job", "--", os.Args[0])
	assert.Regexp(t, `^[^\n]*variable=REDLOCK_ONCE flag=--once\nredlock: no nodes`, errs)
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
