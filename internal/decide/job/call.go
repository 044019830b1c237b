package job

import (
	"cmp"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/lease"
)

// Settings are the options of a call.
type Settings struct {
	Timing
	MaxAttempts  int // 0: no limit
	WaitForGuard bool
	LongestPause time.Duration                       // how long a single pause of a guard can last
	Retry        Delay                               // after a refusal
	OutageRetry  Delay                               // after too few replies
	Random       func(n time.Duration) time.Duration // returns a duration in [0, n)
}

// A Delay is a range of durations.
type Delay struct{ Min, Max time.Duration }

// An Attempt is one that has failed.
type Attempt struct {
	Token    string
	Failure  Failure
	PauseEnd time.Duration // set if it is Paused
	Longer   time.Duration // what a promotion then adds to the call's LongestPause
}

// Failure says why an attempt has failed.
type Failure uint8

// The failures.
const (
	Outage  Failure = iota // too few nodes have replied in time
	Refused                // others have keys
	Paused                 // a guard grants no locks for now
	Fatal                  // trying again is pointless
)

// A Step is what the caller does next.
type Step struct {
	Do    Action
	Until time.Duration // when a Try gives up, or a Sleep ends
	Why   Reason        // of Fail

	// Thorough says that a Peek waits for slow nodes, even if [Call.IsDecided].
	Thorough bool
}

// An Action is the kind of a [Step]. The first three say which method takes their outcome.
type Action uint8

// The actions.
const (
	Try   Action = iota // make an attempt: [Call.Won] or [Call.Missed]
	Peek                // read the key on all nodes: [Call.Looked]
	Sleep               // [Call.Woke]
	Run                 // the lock is the caller's
	Skip                // the holder in the last look runs the job, or has run it
	Fail                // delete the keys of a win, and report an error
)

// Reason says why a call cannot tell whether the job has run elsewhere.
type Reason uint8

// The reasons.
const (
	Unanswered  Reason = iota // the votes of the last attempt say why
	Split                     // no key is on a quorum
	NeverEnds                 // the key has no TTL
	Shared                    // readers hold the name
	OwnToken                  // a failed attempt of this call is on a quorum
	Unconfirmed               // the token on a quorum may be a rival's failed attempt
	Unseen                    // a whole run may have passed unseen
	NoLock                    // the key is no lock of this library
	Forgotten                 // a restart may have taken the quorum from a run
	Met                       // the process has met a run in this window, whose keys are gone
)

// A Call is one caller of a job, from its first attempt to its verdict.
type Call struct {
	Settings
	began    time.Duration
	stage    stage
	waitEnd  time.Duration
	pauseEnd time.Duration // by when the first pause that the call has met is over, or 0
	watch    watch
	freeAt   time.Duration   // when the call began, or the last look that has found the name free
	own      map[string]bool // the tokens of its attempts
	attempts int             // since the last pause
	last     Attempt
	why      Reason

	forgotten bool // The nodes may have forgotten a run, so this call must not begin one.
	met       bool // An earlier call has met a run in whose window this one began.

	// Of the last look.
	lookedAt  time.Duration // when it ended
	roundTrip time.Duration
	sawOthers bool // it showed others' keys, or followed a refusal
	splits    int  // refusals in a row after which no holder was seen

	// These are for the rule "doubt".
	clearAt  time.Duration // when the last look began that has ruled out its own tokens
	blindEnd time.Duration // when the latest gap of a whole wait between such looks ended
	rival    rival
}

type stage uint8

const (
	competing  stage = iota
	lastLook         // the wait is over
	confirming       // and the rival's token has had its wait
)

// rival is a token that a look has found on a quorum.
type rival struct {
	key     Key
	on      lease.Set
	due     time.Duration // if it is still there then, it is a run
	trusted bool          // its owner cannot have skipped for a token of ours
}

// NewCall returns a call that has begun at some time. Its first step is that of [Call.Woke].
func NewCall(s Settings, began time.Duration) *Call {
	return &Call{Settings: s, began: began, waitEnd: began + s.Wait, watch: watch{began + s.Wait}, freeAt: began, own: map[string]bool{}, clearAt: began}
}

// Woke returns the step after a sleep.
func (c *Call) Woke(now time.Duration) Step {
	switch {
	case !c.mayTry(now):
		return c.finish(now)
	case c.forgotten: // Others would skip for keys under which nothing runs.
		return Step{Do: Peek, Thorough: true}
	}
	return Step{Do: Try, Until: c.Deadline()}
}

// EarliestRun returns when the earliest run can have begun that this call must not repeat.
func (c *Call) EarliestRun() time.Duration { return c.began - c.Window }

// IsRemnant reports whether a rival's key with so much time left is too old for that of an attempt. On
// a minority of the nodes, it may be what is left of a run. That is at least as old as a guard's pause,
// which a long wait can exceed.
func (c *Call) IsRemnant(left time.Duration) bool { return c.Hold()-left > min(c.Wait, longestWait) }

// Restarted takes the nodes that have started after [Call.EarliestRun], and those that have refused
// a win for a remnant. It must precede each verdict on their replies, unless the caller accepts a repeat.
func (c *Call) Restarted(lists lease.Lists, young, remnants lease.Set) {
	// During a move, the runner may have had only one of the lists.
	for list := range lists.All {
		if young&list != 0 && (young | remnants).MostOf(list) {
			c.forgotten = true
		}
	}
}

// MetRun says that the process has met a run in whose window this call began. It must precede [Call.Won].
func (c *Call) MetRun() { c.met = true }

// Won returns the step after an attempt that has got the lock.
func (c *Call) Won(now time.Duration) Step {
	switch {
	case c.met:
		return Step{Do: Fail, Why: Met}
	case c.forgotten:
		return Step{Do: Fail, Why: Forgotten}
	case now >= c.watch.until: // fresh
		return Step{Do: Fail, Why: Unseen}
	}
	return Step{Do: Run}
}

// Missed returns the step after an attempt that has failed.
func (c *Call) Missed(now time.Duration, a Attempt) Step {
	c.own[a.Token], c.last = true, a
	c.attempts++
	if a.Failure != Outage || now < c.Deadline() { // One that was cut short explains nothing.
		c.why = Unanswered
	}

	switch a.Failure {
	case Fatal:
		return Step{Do: Fail}
	case Outage:
		return c.retry(now, c.draw(c.OutageRetry))
	case Paused:
		if c.WaitForGuard { // pause
			c.pauseEnd = cmp.Or(c.pauseEnd, now+c.LongestPause+a.Longer)
			c.waitEnd, c.attempts = max(c.waitEnd, min(a.PauseEnd, c.pauseEnd)+c.Wait), 0
		}
		return Step{Do: Peek, Thorough: true}
	case Refused:
	}
	return Step{Do: Peek}
}

// IsDecided reports whether the nodes that have not replied to a look cannot change its holder. A caller
// in doubt also wants to know all nodes that have the holder's key.
func (c *Call) IsDecided(look Look, traces []Trace) bool {
	if look.Holder() >= 0 {
		return c.doubt(look, traces) == 0
	}
	return !look.hidesHolder()
}

// Looked returns the step after a look. The traces are those of the call's attempts, oldest first.
func (c *Call) Looked(now time.Duration, look Look, traces []Trace) Step {
	c.note(now, look)

	switch holder := look.Holder(); {
	case holder >= 0 && look.Keys[holder].Kind == Foreign:
		// Another library may be running the job, so its release must not let this call win.
		return Step{Do: Fail, Why: NoLock}
	case holder >= 0:
		c.splits = 0
		if c.isRun(now, look, look.Keys[holder], c.doubt(look, traces)) {
			return Step{Do: Skip}
		}
	case c.forgotten && look.hidesHolder(): // The silent nodes may yet show the run.
		c.why = Forgotten
	case c.forgotten:
		return Step{Do: Fail, Why: Forgotten}
	case c.last.Failure == Refused:
		c.why = Split
		c.splits++
	}
	return c.retry(now, c.delayAfterLook(now))
}

// note keeps what a look says, apart from its holder.
func (c *Call) note(now time.Duration, look Look) {
	c.lookedAt, c.roundTrip, c.sawOthers = now, now-look.Began, c.last.Failure == Refused || look.showsOthers(c.own)

	if look.IsFree(c.own) { // fresh
		c.watch.sawFree(look.Began, now, c.Window)
		c.freeAt = look.Began
	}

	if look.rulesOut(c.own) { // doubt
		if now-c.clearAt >= c.Wait {
			c.blindEnd = now
		}
		c.clearAt = look.Began
	}
}

// isRun reports whether the key that is on a quorum is that of another caller's run.
func (c *Call) isRun(now time.Duration, look Look, key Key, doubt time.Duration) bool {
	switch {
	case key.Kind == Forever:
		c.why = NeverEnds
	case key.Kind == Readers:
		c.why = Shared
	case c.own[key.Token]:
		c.why = OwnToken
	case doubt == 0:
		return true
	case key != c.rival.key:
		c.why = Unconfirmed
		c.watch.until = min(c.watch.until, c.freeAt+c.Window) // fresh
		c.rival = rival{key: key, on: look.having(key), due: now + c.Wait, trusted: c.blindEnd < doubt+c.Wait}
	default:
		c.why = Unconfirmed
		return c.rival.trusted && look.Began >= c.rival.due && look.hasWon(key, c.rival.on&look.having(key))
	}
	return false
}

func (c *Call) delayAfterLook(now time.Duration) time.Duration {
	switch {
	case c.last.Failure == Paused: // pause; the rule "doubt" needs several looks in each wait
		return max(min(c.last.PauseEnd-now, c.PauseRetry(), c.Wait/4), time.Millisecond)
	case c.splits == 0:
		return c.draw(c.Retry)
	}
	return c.draw(c.Retry) + c.draw(Delay{c.roundTrip, time.Duration(1+c.splits) * c.roundTrip})
}

func (c *Call) draw(d Delay) time.Duration { return d.Min + c.Random(d.Max-d.Min+1) }

// Deadline returns when the call stops trying, unless it learns more.
func (c *Call) Deadline() time.Duration { return min(c.waitEnd, c.watch.until) }

// PausedTooLong reports whether the call has waited for one whole pause and its wait.
func (c *Call) PausedTooLong(now time.Duration) bool {
	return c.pauseEnd != 0 && now >= c.pauseEnd+c.Wait
}

func (c *Call) mayTry(now time.Duration) bool {
	return c.stage == competing && now < c.Deadline() && (c.MaxAttempts == 0 || c.attempts < c.MaxAttempts)
}

func (c *Call) retry(now, delay time.Duration) Step {
	if c.mayTry(now) {
		return Step{Do: Sleep, Until: min(now+delay, c.Deadline())}
	}
	return c.finish(now)
}

// finish returns the step of a call that makes no more attempts. A look can still justify a skip.
func (c *Call) finish(now time.Duration) Step {
	switch awaitsRival := c.stage < confirming && c.rival.trusted; {
	case awaitsRival && now < c.rival.due: // doubt
		return Step{Do: Sleep, Until: c.rival.due}
	case awaitsRival:
		c.stage = confirming
		return Step{Do: Peek, Thorough: true}
	case c.stage == competing && c.sawOthers && now > c.lookedAt: // split
		c.stage = lastLook
		return Step{Do: Peek}
	case c.watch.until < c.waitEnd && now >= c.watch.until: // fresh
		return Step{Do: Fail, Why: Unseen}
	}
	return Step{Do: Fail, Why: c.why}
}
