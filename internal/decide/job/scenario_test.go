package job_test

import (
	"cmp"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/decide/job"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/testkit/rules"
)

// A scenario is a paragraph of a file in testdata, with lines of the form "time event -flags =>
// step". The call begins at 0s, with a window of 20 s and a wait of 2 s unless its first line has
// other settings. The retry delay is 50 to 250 ms, and a random duration is the middle of its range.
// The token of an attempt is "own". A look has a word for each node: a token, "-" for no key, "?" for
// no reply, "readers", "forever", "foreign", or "stale" or "stale-own" for a replica's key. A doubt stays in
// force, is about the nodes that -maybe marks with a 1, or all, and may have been -withdrawn. With -previous N, the last N nodes
// are the previous list of a caller that is moving. With -shared N, the first N of these are in its
// current list, too. The event "restarted" has "new" for each node that has started since the earliest run,
// and "key" for each that has a rival's key with some time -left.
type scenario struct {
	call   *job.Call
	vigil  job.Vigil
	traces []job.Trace
}

// start keeps the scenario's time away from 0, which is no time.
const start = time.Hour

var (
	failures = map[string]job.Failure{"outage": job.Outage, "refused": job.Refused, "paused": job.Paused, "fatal": job.Fatal}
	keys     = map[string]job.Key{
		"?": {}, "-": {Kind: job.Free}, "readers": {Kind: job.Readers, Token: "marker"}, "forever": {Kind: job.Forever, Token: "data"},
		"foreign": {Kind: job.Foreign, Token: "data"}, "stale": {Kind: job.Stale, Token: "a"}, "stale-own": {Kind: job.Stale, Token: "own"},
	}
	reasons = [...]string{"unanswered", "split", "never-ends", "shared", "own-token", "unconfirmed", "unseen", "no-lock", "forgotten", "met"}
)

func moment(field *time.Duration) func(string) error {
	return func(text string) error {
		d, err := time.ParseDuration(text)
		*field = start + d
		return err
	}
}

// marks are those of the tokens with these names. Others are unmarked.
var marks = map[string]lease.Mark{"mover": lease.Mover, "of1": 1, "of3": 3}

func (s *scenario) play(t *testing.T, words []string) string {
	var now time.Duration
	require.NoError(t, moment(&now)(words[0]))
	delay := job.Delay{Min: 50 * time.Millisecond, Max: 250 * time.Millisecond}
	settings := job.Settings{Retry: delay, OutageRetry: delay, Random: func(n time.Duration) time.Duration { return n / 2 }}
	attempt, look := job.Attempt{Token: "own", Failure: failures[words[1]]}, job.Look{Began: now}

	f := flag.NewFlagSet(words[1], flag.ContinueOnError)
	f.DurationVar(&settings.Window, "window", 20*time.Second, "")
	f.DurationVar(&settings.Wait, "wait", 2*time.Second, "")
	f.IntVar(&settings.MaxAttempts, "max-attempts", 0, "")
	f.BoolVar(&settings.WaitForGuard, "wait-for-guard", true, "")
	f.DurationVar(&settings.LongestPause, "longest-pause", time.Minute, "")
	f.Func("until", "", moment(&attempt.PauseEnd))
	f.Func("began", "", moment(&look.Began))
	var trace job.Trace
	f.Func("doubt", "", moment(&trace.Began))
	f.Func("withdrawn", "", moment(&trace.Withdrawn))
	due := f.Duration("due", 0, "how much earlier the run was due, by its token")
	maybe := f.String("maybe", "11111", "")
	left, drift, nodes := f.Duration("left", 0, ""), f.Duration("drift", 0, ""), f.String("nodes", "", "")
	previous := f.Int("previous", 0, "how many nodes at the end are another list")
	shared := f.Int("shared", 0, "how many nodes are in both lists")
	require.NoError(t, f.Parse(words[2:]))
	if s.call == nil {
		s.call = job.NewCall(settings, start)
		s.vigil = job.Vigil{Timing: settings.Timing, Began: start}
	}
	if trace.Began != 0 {
		for node, digit := range *maybe {
			trace.Maybe |= lease.Set(digit-'0') << node
		}
		s.traces = append(s.traces, trace)
	}
	for word := range strings.SplitSeq(*nodes, ",") {
		key, special := keys[word]
		if !special {
			key = job.Key{Kind: job.Token, Token: word, Mark: marks[word]}
		}
		look.Keys = append(look.Keys, key)
	}
	look.Lists = lease.Lists{Current: lease.First(len(look.Keys) - *previous)}
	look.Lists.Previous = lease.First(len(look.Keys)) &^ look.Lists.Current
	look.Lists.Current = lease.First(look.Lists.Current.Len() + *shared)
	switch words[1] {
	case "decided":
		return fmt.Sprint(s.call.IsDecided(look, s.traces))
	case "restarted":
		var young, remnants lease.Set
		for node, key := range look.Keys {
			if key.Token == "new" {
				young |= 1 << node
			} else if key.Token == "key" && s.call.IsRemnant(*left) {
				remnants |= 1 << node
			}
		}
		s.call.Restarted(look.Lists, young, remnants)
		return fmt.Sprint("since ", s.call.EarliestRun()-start)
	case "woke":
		return describe(s.call.Woke(now), now)
	case "won":
		return describe(s.call.Won(now), now)
	case "looked":
		return describe(s.call.Looked(now, look, s.traces), now)
	case "watched":
		s.vigil.Looked(now, look)
		fallthrough
	case "waits":
		return fmt.Sprint("lapsed ", s.vigil.Lapsed(now), ", accepts ", s.vigil.Accepts(now))
	case "released":
		return fmt.Sprint("keep until ", s.call.KeepUntil(start, now)-start)
	case "validity":
		return s.call.Validity(*drift).String()
	case "skipped":
		earlier := cmp.Or(*due, s.call.Age(*left, now-start))
		if s.call.Overlaps(earlier) {
			return fmt.Sprint("warn ", earlier)
		}
		return fmt.Sprint("quiet, and the window lasts ", s.call.WindowLeft(earlier, *left, now-start))
	case "met":
		s.call.MetRun()
		return describe(s.call.Won(now), now)
	}
	require.Contains(t, failures, words[1])
	return describe(s.call.Missed(now, attempt), now)
}

func describe(step job.Step, now time.Duration) string {
	return map[job.Action]string{
		job.Try:   fmt.Sprint("try until ", step.Until-start),
		job.Peek:  "look",
		job.Sleep: fmt.Sprint("sleep ", step.Until-now),
		job.Run:   "run",
		job.Skip:  "skip",
		job.Fail:  "fail " + reasons[step.Why],
	}[step.Do]
}

func TestEveryRuleHoldsInItsScenarios(t *testing.T) {
	rules.Test(t, func() rules.Play { return new(scenario).play })
}
