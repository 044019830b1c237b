package redlock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/scripts"
)

// DoOnce runs a scheduled job on one replica. Of all callers that come within window of the first,
// or while the job runs, one calls fn as [Locker.Do] does, and gets true and the error of Do. The
// others return false and no error, as soon as a quorum of nodes has shown them that caller's lock.
// A caller that can neither get the lock nor see it returns false and an error, usually ErrNoQuorum.
// So an outage never looks like a skip.
//
// Choose a window that is longer than the starts of the replicas differ, and at least a second. The
// lock is kept for the window plus the wait, and for one wait after fn has returned: the next run
// must be due later than that. The wait is for split votes and outages. It is a tenth of the
// window, from 1 to 5 s, unless opts has [WithMaxWait]. The pause of a guard does not count against
// it. A guard must be at least as long as the window plus the wait, or DoOnce returns ErrConfig.
//
// A job that fails, or whose process crashes, is not repeated within the window: the TTL is raised
// to the window plus the wait. A job that hangs keeps all later runs out, unless opts has
// [WithMaxHold]. The job can run twice if the nodes lose its lock within the window.
//
// Use the name for nothing else, since every holder counts as a run of the job. [WithMinHold] and
// [WithShared] are refused, and [WithOutageTolerance] has no effect.
func (l *Locker) DoOnce(
	ctx context.Context, name string, window time.Duration, fn func(ctx context.Context, lock *Lock) error, opts ...LockOption,
) (ran bool, err error) {
	first, last := config.Once(window)
	err = l.Do(ctx, name, func(ctx context.Context, lock *Lock) error {
		ran = true
		return fn(ctx, lock)
	}, slices.Concat([]LockOption{first}, opts, []LockOption{last})...)
	// errors.Is would also match the cause with which ctx has ended.
	if failed := (*QuorumError)(nil); !ran && errors.As(err, &failed) && errors.Is(failed.Outcome, ErrTaken) {
		return false, nil
	}
	return ran, err
}

// candidate is the [seeker] of the lock of a job that runs once. It joins no queue, because it never
// wants the lock after another holder. A refusal alone does not show that there is one: all
// candidates may have split the votes. So a candidate gives up with ErrTaken only when it has seen
// one token on a quorum, and takes anything else for an outage, during which it retries.
type candidate struct {
	search
	tokens []string // of its failed attempts, whose keys may not have been cleaned up yet
}

func (l *Locker) newCandidate(t *target) *candidate {
	c := &candidate{search: search{target: t, locker: l}}
	c.seeker = c
	return c
}

func (c *candidate) try(ctx context.Context) (*Lock, *miss) {
	k, m := c.locker.attemptWithToken(ctx, c.target)
	if m == nil {
		return k, nil
	}
	if k != nil {
		c.tokens = append(c.tokens, k.Token())
	}
	if errors.Is(m.Ended, context.DeadlineExceeded) {
		m.Outcome = ErrNoQuorum
	}
	if !m.is(ErrTaken) && m.Pause == 0 {
		return nil, m
	}
	seen := c.locker.look(ctx, c.keys[0])
	switch key := seen.onQuorum; {
	case key.Held && key.TTL == scripts.Forever:
		return nil, m.undecided("a key that never expires has this name; delete it, or use another name")
	case key.Held && scripts.IsShared(key.Value):
		return nil, m.undecided("readers hold this name; use another name for the job")
	case key.Held && slices.Contains(c.tokens, key.Value):
		return nil, m.undecided("the keys of an attempt that got no reply could not be deleted")
	case !key.Held && m.is(ErrTaken):
		return nil, m.undecided("others have some of the votes, and no quorum shows whether one of them has the lock")
	}
	m = m.with(seen)
	c.sawTaken = m.is(ErrTaken)
	return nil, m
}

func (c *candidate) isLast(attempt int, _ *miss) bool {
	return c.sawTaken || c.config.MaxAttempts > 0 && attempt >= c.config.MaxAttempts
}

func (*candidate) selfWait(context.Context) *miss   { return nil }
func (*candidate) begin(context.Context)            {}
func (*candidate) awaitTurn(context.Context, *miss) {}
func (*candidate) leave(*Lock)                      {}
