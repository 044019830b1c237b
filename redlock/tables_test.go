package redlock_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/internal/decide/outage"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/settings"
	"github.com/redquorum/go-redlock/internal/testkit/manual"
	"github.com/redquorum/go-redlock/redlock"
)

// timesIn returns the seconds and milliseconds that some texts of the manual name, in their order.
func timesIn(t *testing.T, texts ...string) (times []time.Duration) {
	t.Helper()
	for _, match := range regexp.MustCompile(`(\d[\d.]*)\s?(m?s)\b`).FindAllStringSubmatch(strings.Join(texts, " "), -1) {
		d, err := time.ParseDuration(match[1] + match[2])
		require.NoError(t, err)
		times = append(times, d)
	}
	return times
}

// settingsOf returns what NewFromEnv makes of some variables, which are written as for export.
func settingsOf(t *testing.T, variables []string) *config.Locker {
	t.Helper()
	export(t, append(variables, "NODES=a:1")...)
	return node.SetOf(lockerFromEnv(t)).Locker
}

func TestTheTableOfVariablesHasEachOneWithItsDefault(t *testing.T) {
	unset := settingsOf(t, nil)
	assert.Equal(t, redlock.DefaultTTL, unset.Lock.TTL)
	defaults := map[string][]time.Duration{
		"REDLOCK_TTL":              {unset.Lock.TTL},
		"REDLOCK_OUTAGE_TOLERANCE": {unset.Lock.OutageTolerance},
		"REDLOCK_NODE_TIMEOUT":     {unset.Node.Timeout},
		"REDLOCK_FAILOVER_DELAY":   {connpolicy.DefaultDelay, connpolicy.PromotionDelay},
	}

	var listed []string
	for _, row := range manual.AllVariables.Rows(t) {
		for _, variable := range regexp.MustCompile(`REDLOCK_\w+`).FindAllString(row[0], -1) {
			listed = append(listed, variable)
			assert.ElementsMatch(t, defaults[variable], timesIn(t, row[2]), variable)
		}
	}

	var read []string
	for _, name := range settings.All() {
		read = append(read, settings.Variable(name))
	}
	assert.ElementsMatch(t, read, listed)
}

func TestTheTableOfSetupsHasTheTimesOfTheRecipes(t *testing.T) {
	defaultSentinels := outage.OfSentinels(30 * time.Second)
	defaultCluster := outage.OfCluster(15 * time.Second)
	setups := []struct {
		link      string
		variables []string
		failover  time.Duration
	}{
		{"#one-redis", recipeVariables(t, manual.OneRedisRecipe), outage.SurvivedPromotion(90 * time.Second)},
		{"#one-redis", nil, 0},
		{"#an-address-that-moves-quickly", recipeVariables(t, manual.QuickRecipe), outage.Survived(30 * time.Second)},
		{"#sentinels", withWitnesses(recipeVariables(t, manual.SentinelsRecipe)...), outage.OfSentinels(5 * time.Second)},
		{"#sentinels", advisedVariables(defaultSentinels), defaultSentinels},
		{"#redis-cluster", withWitnesses(recipeVariables(t, manual.ClusterRecipe)...), outage.OfCluster(5 * time.Second)},
		{"#redis-cluster", advisedVariables(defaultCluster), defaultCluster},
	}
	rows := manual.AllSetups.Rows(t)
	require.Len(t, rows, len(setups))

	for i, setup := range setups {
		c := settingsOf(t, setup.variables)
		_, pause := addedBy(c, delayedRun)
		if setup.failover > 0 {
			pause = pauseAfterFailover(c)
		}
		withoutLocks := (setup.failover + pause).Truncate(time.Second)
		want := []time.Duration{c.Lock.TTL, c.Lock.OutageTolerance, pause, withoutLocks}

		assert.Contains(t, rows[i][0], setup.link)
		assert.Equal(t, want, timesIn(t, rows[i][1:]...), rows[i][0])
	}
}

func TestTheTableForOneAddressHasTheTimesOfAPromotion(t *testing.T) {
	rows := manual.BehindOneAddress.Rows(t)
	require.NotEmpty(t, rows)

	for _, row := range rows {
		ttl := timesIn(t, row[0])[0]
		want := []time.Duration{outage.SurvivedPromotion(ttl), pauseAfterFailover(settingsOf(t, []string{"TTL=" + ttl.String()}))}
		if want[0] == 0 {
			want = want[1:]
		}
		assert.Equal(t, want, timesIn(t, row[1:]...), row[0])
	}
}
