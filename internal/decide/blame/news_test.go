package blame_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/internal/decide/blame"
)

type (
	news    = blame.News[string]
	finding = blame.Finding[string]
)

func TestWhatACallerLearnsFromItsQueue(t *testing.T) {
	var (
		holder   = &finding{Miss: "an attempt has met a holder", ShowsKey: true, ReplyTime: 20}
		key      = &finding{Miss: "a join has shown a key", ShowsKey: true}
		waiters  = &finding{Miss: "a join has shown waiters"}
		outage   = &finding{Miss: "the nodes have failed", Failed: true}
		refusals = &finding{Miss: "the nodes have answered with errors", Failed: true, ReplyTime: 20}
	)

	// The caller has waited from 100 until 200. A head has met the first finding, and has asked again at askedAt.
	for name, tt := range map[string]struct {
		first   *finding
		askedAt time.Duration
		then    func(*news)
		want    *finding
	}{
		"nothing is known":                     {},
		"the head still sleeps":                {first: holder, want: holder},
		"the head has asked during the wait":   {first: holder, askedAt: 100, want: holder},
		"the head had asked before":            {first: holder, askedAt: 99},
		"asking once more changes nothing":     {first: holder, askedAt: 99, then: func(n *news) { n.Ask(150) }},
		"refusals last until the next is due":  {first: refusals, askedAt: 80, want: refusals},
		"refusals last no longer":              {first: refusals, askedAt: 79},
		"a late reply confirms a holder":       {first: holder, askedAt: 50, then: func(n *news) { n.ConfirmRivals(150) }, want: holder},
		"it does not confirm an outage":        {first: outage, askedAt: 50, then: func(n *news) { n.ConfirmRivals(150) }},
		"it does not invent a holder":          {then: func(n *news) { n.ConfirmRivals(150) }},
		"a late failure replaces a holder":     {first: holder, askedAt: 120, then: func(n *news) { n.FailedLate(outage, 150) }, want: outage},
		"but not that of a later head":         {first: holder, then: func(n *news) { n.FailedLate(outage, 150) }, want: holder},
		"a join replaces an earlier holder":    {first: holder, askedAt: 50, then: func(n *news) { n.Joined(waiters, 40) }, want: waiters},
		"but not the head's own attempt":       {first: holder, then: func(n *news) { n.Joined(key, 40) }, want: holder},
		"a key ends an outage":                 {first: outage, askedAt: 120, then: func(n *news) { n.Joined(key, 40) }, want: key},
		"waiters do not":                       {first: outage, askedAt: 120, then: func(n *news) { n.Joined(waiters, 40) }, want: outage},
		"unless it was before their head came": {first: outage, askedAt: 30, then: func(n *news) { n.Joined(waiters, 40) }, want: waiters},
	} {
		t.Run(name, func(t *testing.T) {
			var n news
			if tt.first != nil {
				n.Trust(tt.first)
			}
			if tt.askedAt > 0 {
				n.Ask(tt.askedAt)
			}
			if tt.then != nil {
				tt.then(&n)
			}

			got, _, _ := n.Since(100, 200)
			assert.Equal(t, tt.want, got)
		})
	}
}
