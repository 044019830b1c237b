package topology_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/decide/topology"
	"github.com/redquorum/go-redlock/internal/slots"
)

// at returns the endpoint that the member with a one-letter id announces.
func at(id string) string { return "10.0.0." + string('1'+id[0]%8) + ":" + string('1'+id[0]/8%8) }

// shows returns a member with a map. Each word is a shard: the id of its master, then its replicas.
func shows(shards string) topology.Server {
	s := topology.Server{Clustered: true}
	for i, shard := range strings.Fields(shards) {
		r := slots.Range{First: i, Last: i}
		for id := range strings.SplitSeq(shard, "") {
			r.Members = append(r.Members, slots.Member{ID: id, Endpoint: at(id)})
		}
		s.Map.Ranges = append(s.Map.Ranges, r)
	}
	return s
}

func shardsOf(c *topology.Cluster) string {
	var shards []string
	for _, r := range c.Map().Ranges {
		shard := ""
		for _, m := range r.Members {
			shard += m.ID
		}
		shards = append(shards, shard)
	}
	return strings.Join(shards, " ")
}

func troubled(endpoints ...string) topology.Troubled {
	return func(endpoint string) bool { return slices.Contains(endpoints, endpoint) }
}

// knowing returns a cluster whose listed addresses have all shown a map.
func knowing(shards string, listed ...string) *topology.Cluster {
	c := topology.NewCluster(listed)
	census := c.Census(0, troubled())
	for _, endpoint := range listed {
		census.Add(endpoint, shows(shards))
	}
	census.Conclude(topology.Complete, troubled())
	return c
}

func TestAServerMustShowMostOfTheKnownMembers(t *testing.T) {
	c := knowing("ad be cf", at("a"))
	for _, test := range []struct {
		server topology.Server
		err    string
	}{
		{shows("ad be cf"), ""},
		{shows("d be cf gh"), ""},
		{shows("x y z"), "another cluster"},
		{shows("b x y"), "another cluster"},
		{shows(""), "knows no slots"},
		{topology.Server{}, "cluster mode"},
		{topology.Server{Clustered: true, HidesMap: true}, "+cluster|slots"},
	} {
		if err := c.Admit(at("b"), test.server, 0); test.err == "" {
			require.NoError(t, err)
			assert.False(t, c.NeedsCensusFor(at("b"), test.server, 0))
		} else {
			require.ErrorContains(t, err, test.err)
			require.Error(t, c.Update(at("b"), test.server, 0, troubled()))
			assert.True(t, c.NeedsCensusFor(at("b"), test.server, 0))
		}
		assert.Equal(t, "ad be cf", shardsOf(c))
	}
}

func TestWithoutMapsOnlyAPlainServerIsRefused(t *testing.T) {
	c, hiding := topology.NewCluster([]string{at("a")}), topology.Server{Clustered: true, HidesMap: true}
	require.NoError(t, c.Admit(at("a"), hiding, 0))
	require.NoError(t, c.Admit(at("b"), hiding, 0))
	require.Error(t, c.Admit(at("b"), topology.Server{}, 0))
	c.Redirected(at("b"))
	assert.Equal(t, at("b"), c.Contact(troubled(at("a"))))
}

func TestTheRulesOfACensus(t *testing.T) {
	type said = map[string]topology.Server
	a, b, c, d, name := at("a"), at("b"), at("c"), at("d"), "redis.example:1"
	const ours = "ad b c"
	for title, test := range map[string]struct {
		known    string
		listed   []string
		troubled []string
		said     said
		progress topology.Progress // the first at which it is concluded; 0: none
		want     string
	}{
		"most listed addresses decide":  {"", []string{a, b, c}, nil, said{a: shows("x y"), b: shows("b c"), c: shows("b c")}, topology.Prompt, "b c"},
		"one decides if no other tells": {"", []string{a, b, c}, nil, said{a: shows(""), b: shows("b c")}, topology.Overdue, "b c"},
		"a tie decides nothing":         {"", []string{a, b}, nil, said{a: shows("x y"), b: shows("b c")}, 0, ""},
		"plain servers are no cluster":  {"", []string{a, b}, nil, said{a: {}, b: {}}, 0, ""},

		"a reused address is not followed":       {ours, []string{a}, nil, said{a: shows("x y"), b: shows(ours)}, topology.Prompt, ours},
		"nor one listed address of three":        {ours, []string{a, b, c}, nil, said{a: shows("x y")}, 0, ours},
		"nor a member that has left with its id": {ours, []string{b}, nil, said{a: shows("a")}, 0, ours},
		"also if it is listed":                   {ours, []string{a}, []string{a}, said{a: shows("a"), b: shows("d b c")}, topology.Prompt, "d b c"},
		"a rebuilt cluster is followed":          {ours, []string{a}, nil, said{a: shows("x y"), b: shows("x y")}, topology.Complete, "x y"},
		"so is a name that has moved":            {ours, []string{name}, nil, said{name: shows("x y"), b: shows(ours)}, topology.Prompt, "x y"},
		"also to a plain server":                 {ours, []string{name}, nil, said{name: {}, b: shows(ours)}, topology.Prompt, ""},
		"a cluster may lose half its members":    {"ad", []string{a}, []string{a}, said{d: shows("d")}, topology.Complete, "d"},
		"and more, if a listed address agrees":   {ours, []string{b}, nil, said{b: shows("b x y")}, topology.Complete, "b x y"},
		"or if the others have been reset":       {"a b c", []string{a, b}, nil, said{a: shows(""), b: shows(""), c: shows("c")}, topology.Complete, "c"},
		"a failed master's successor is taken":   {ours, []string{a}, []string{a}, said{a: shows(ours), b: shows("d b c")}, topology.Prompt, "d b c"},
		"working masters are not overruled":      {"d b c", []string{a}, nil, said{a: shows(ours)}, topology.Prompt, "d b c"},
	} {
		cluster := topology.NewCluster(test.listed)
		if test.known != "" {
			cluster = knowing(test.known, test.listed...)
		}
		census := cluster.Census(0, troubled(test.troubled...))
		for endpoint, s := range test.said {
			census.Add(endpoint, s)
		}
		var concluded topology.Progress
		for progress := topology.Prompt; progress <= topology.Complete && concluded == 0; progress++ {
			if census.Conclude(progress, troubled(test.troubled...)) {
				concluded = progress
			}
		}
		assert.Equal(t, test.progress, concluded, title)
		assert.Equal(t, test.want, shardsOf(cluster), title)
	}
}

func TestNoListedAddressOfSeveralIsBelievedWithoutACensus(t *testing.T) {
	c := topology.NewCluster([]string{at("a"), at("b")})
	assert.True(t, c.NeedsCensusFor(at("a"), shows("x y"), 0))
	require.Error(t, c.Admit(at("a"), shows("x y"), 0))
	assert.Empty(t, shardsOf(c))
}

func TestAServerWithoutSlotsCausesACensusAtOnceButNotOften(t *testing.T) {
	c := knowing("ad", at("a"), at("d"))
	require.True(t, c.NeedsCensusFor(at("d"), shows("x"), time.Second))
	c.Census(time.Second, troubled()).Add(at("d"), shows("x"))
	assert.False(t, c.NeedsCensusFor(at("d"), shows("x"), 2*time.Second))
	assert.True(t, c.NeedsCensusFor(at("d"), shows("x"), 10*time.Second))
}

func TestACensusIsDueForTroubleAndForNames(t *testing.T) {
	c := knowing("a b", at("a"))
	assert.False(t, c.CensusDue(time.Hour, troubled()))
	assert.False(t, c.CensusDue(time.Second, troubled(at("b"))))
	assert.True(t, c.CensusDue(10*time.Second, troubled(at("b"))))
	assert.False(t, knowing("a b", "name:1").CensusDue(10*time.Second, troubled()))
	assert.True(t, knowing("a b", "name:1").CensusDue(time.Minute, troubled()))
}

func TestTheMastersAreAskedInTurnAndThenTheOthers(t *testing.T) {
	c := knowing("ad b c", at("a"))
	fails := troubled(at("a"))
	assert.Subset(t, []string{c.Source(fails), c.Source(fails), c.Source(fails)}, []string{at("b"), at("c")})
	assert.Equal(t, at("d"), c.Source(troubled(at("a"), at("b"), at("c"))))
}

func TestOneShardStaysOnItsListedAddressAsLongAsItsMaster(t *testing.T) {
	c := knowing("ab", "tunnel:1")
	assert.Equal(t, "tunnel:1", c.MasterOf(c.Map().Ranges[0]))
	require.NoError(t, c.Update("tunnel:1", shows("ba"), 0, troubled()))
	assert.Equal(t, at("b"), c.MasterOf(c.Map().Ranges[0]))
}

func TestAnAnnouncedAddressIsTheLastWay(t *testing.T) {
	s := shows("a b")
	s.NodeID, s.Map.Ranges[1].Members[0] = "a", slots.Member{ID: "b", Endpoint: "127.0.0.1:2", Alias: "b.example"}
	c := topology.NewCluster([]string{"nat.example:1"})
	require.NoError(t, c.Admit("nat.example:1", s, 0))
	assert.Equal(t, []topology.Way{
		{Endpoint: "nat.example:1", Names: []string{"nat.example"}, NodeID: "a"},
		{Endpoint: at("a"), Names: []string{"nat.example", "10.0.0.2"}},
	}, c.Ways(at("a")))
	assert.Equal(t, []topology.Way{
		{Endpoint: "nat.example:2", Names: []string{"nat.example", "b.example"}, NodeID: "b"},
		{Endpoint: "127.0.0.1:2", Names: []string{"nat.example", "127.0.0.1", "b.example"}},
	}, c.Ways("127.0.0.1:2"))
}
