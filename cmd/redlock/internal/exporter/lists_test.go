package exporter_test

import (
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/cmd/redlock/internal/exporter"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestTheHeadlineIsTrueForAClientWithBothLists(t *testing.T) {
	paused := func(d time.Duration) []admin.Finding {
		return []admin.Finding{reached, {What: "pause", Level: admin.LevelWarning, Kind: admin.FindingPaused, Pause: d}}
	}
	up, gone := []admin.Finding{reached}, []admin.Finding{down}
	for headline, c := range map[string]struct {
		nodes  [4][]admin.Finding // the last is the previous list
		margin string
	}{
		"Locks work. 0 of 4 nodes may fail.":                               {[4][]admin.Finding{up, up, up, up}, "0"},
		"with both lists: only 0 of 1 nodes of the previous list grant":    {[4][]admin.Finding{up, up, up, gone}, "-1"},
		"pauses new locks for another 9s":                                  {[4][]admin.Finding{up, paused(time.Second), gone, paused(9 * time.Second)}, "-1"},
		"with both lists: only 1 of 3 nodes of the new list grant locks, ": {[4][]admin.Finding{up, gone, gone, paused(time.Second)}, "-1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &admin.Report{Move: &admin.Move{Ready: true}}
			for i, list := range []admin.NodeList{admin.ListNew, admin.ListNew, admin.ListNew, admin.ListPrevious} {
				for _, f := range c.nodes[i] {
					f.Node, f.List = "redis"+strconv.Itoa(i), list
					r.Findings = append(r.Findings, f)
				}
			}
			b := exporter.NewBoard()
			b.Examine(r)
			page, err := json.Marshal(b.View("", ""))
			require.NoError(t, err)
			for _, want := range []string{headline, `"redis0","new list"`, `"redis3","previous list"`} {
				assert.Contains(t, string(page), want)
			}
			assert.Equal(t, r.Worst() < admin.LevelError, strings.Contains(string(page), "ready to be used alone"))
			assert.Contains(t, b.Metrics(), "\nredlock_quorum_margin "+c.margin+"\n")
			if c.margin == "0" {
				assert.Contains(t, b.Metrics(), "\nredlock_nodes 1\n", "the alerts accept a margin of 0 for one node")
			}
		})
	}
}

func TestMetricsTellTheListsOfOneServerApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := redlocktest.StartPiped(t, 3)
		old, err := redlock.New(c.Addrs()[:1], redlock.WithDialer(c.Dial))
		require.NoError(t, err)
		require.NoError(t, old.Close())
		for _, prefix := range []string{"", "next:"} {
			a, err := admin.New(c.Addrs(), redlock.WithDialer(c.Dial), redlock.WithKeyPrefix(prefix), redlock.WithPrevious(old))
			require.NoError(t, err)
			r, err := a.Check(t.Context())
			require.NoError(t, errors.Join(err, a.Close()))
			b, seen := exporter.NewBoard(), make(map[string]bool)
			b.Examine(r)
			for line := range strings.Lines(b.Metrics()) {
				series := line[:strings.LastIndexByte(line, ' ')]
				assert.False(t, seen[series], series)
				seen[series] = true
			}
		}
	})
}
