package redsync

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/compat"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

const (
	// minDelay keeps Lock from asking the nodes without a pause.
	minDelay = time.Millisecond
	// minTimeout is how long a try may take however short the expiry is: long
	// enough for connecting.
	minTimeout = 50 * time.Millisecond
	// stretch is for how long Lock calls the delay function in advance: not for
	// all tries, for some programs say WithTries(math.MaxInt).
	stretch = time.Minute
)

// A Mutex is a lock on a quorum of nodes. It is safe for concurrent use, but
// stands for one lock at a time: as with a sync.Mutex, contenders that lock the
// same Mutex exclude each other, and anybody may unlock it.
type Mutex struct {
	redsync *handle
	name    string
	expiry  time.Duration

	tries         int
	delayFunc     DelayFunc
	driftFactor   float64
	timeoutFactor float64
	genValueFunc  func() (string, error) // nil: tokens of the core's own
	setNXOnExtend bool

	trying atomic.Int32 // calls of Lock and TryLock under way

	mu    sync.Mutex // guards what follows
	value compat.Secret
	until time.Time
	lock  *redlock.Lock // nil before Lock, if only the value is known, and after Unlock, unless that has failed
	ended bool          // Unlock was called since Lock
	drawn compat.Secret // by genValueFunc, the last time
}

// Name returns the name of the mutex, the key on the nodes.
func (m *Mutex) Name() string { return m.name }

// Format prints the name, whatever the verb: fmt must not read what m.mu guards.
func (m *Mutex) Format(f fmt.State, _ rune) { _, _ = fmt.Fprintf(f, "mutex %q", m.name) }

// Value returns the value that the lock has on the nodes, or had last. It is
// empty before the mutex was locked for the first time, unless [WithValue] was
// given. Who knows it can unlock the mutex: treat it as a secret.
func (m *Mutex) Value() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.value.Reveal()
}

// Until returns up to when the lock was valid after it was last locked or
// extended; zero before. It is a reading of the wall clock that also carries
// Go's monotonic time, and neither counts the time that the machine sleeps.
func (m *Mutex) Until() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.until
}

// TryLock is [Mutex.TryLockContext] without a context.
func (m *Mutex) TryLock() error { return m.TryLockContext(context.Background()) }

// TryLockContext tries once to lock m. It returns what LockContext does.
func (m *Mutex) TryLockContext(ctx context.Context) error { return m.lockContext(ctx, 1) }

// Lock is [Mutex.LockContext] without a context.
func (m *Mutex) Lock() error { return m.LockContext(context.Background()) }

// LockContext locks m, trying for as long as [WithTries] and the delays say.
//
// If others hold the lock it returns *[ErrTaken], or if no quorum refused,
// *[ErrNodeTaken] and *[RedisError] for each node. It returns [ErrFailed]
// together with the context's error and cause if ctx ended, and [ErrFailed] if a
// quorum granted too late; [redlock.ErrConfig] if the name or an option makes no sense.
func (m *Mutex) LockContext(ctx context.Context) error { return m.lockContext(ctx, m.tries) }

func (m *Mutex) lockContext(ctx context.Context, tries int) error {
	if tries < 1 {
		return ErrFailed
	}
	locker, options, err := m.begin()
	if err != nil {
		return err
	}
	defer runtime.KeepAlive(m) // see newRedsync
	m.trying.Add(1)
	defer m.trying.Add(-1)
	ctx = orBackground(ctx)
	for made := 1; made < tries; {
		d := m.delays(made, tries-made)
		k, err := acquire(ctx, locker, m.name, d, options)
		if !errors.Is(err, errOver) {
			return m.locked(ctx, k, err)
		}
		made += d.count
	}
	k, err := locker.TryAcquire(ctx, m.name, options...)
	return m.locked(ctx, k, err)
}

// delays are some of the delays between tries.
type delays struct {
	count                    int
	total, shortest, longest time.Duration
}

// delays returns the delays that follow after so many tries, up to the number
// that is left, but no more of them than fill a stretch.
func (m *Mutex) delays(made, left int) delays {
	d := delays{shortest: math.MaxInt64}
	for d.count < left && d.total < stretch {
		delay := max(m.delayFunc(made+d.count), minDelay)
		d.count++
		d.total += min(delay, math.MaxInt64-d.total)
		d.shortest, d.longest = min(d.shortest, delay), max(d.longest, delay)
	}
	return d
}

// errOver says that the delays are over.
var errOver = errors.New("delays are over")

// acquire waits for the lock for as long as the delays. It may return errOver,
// also together with the end of ctx.
func acquire(ctx context.Context, locker *redlock.Locker, name string, d delays, options []redlock.LockOption) (*redlock.Lock, error) {
	// Delays shorter than a try must not cut the first one short.
	ctx, cancel := context.WithTimeoutCause(ctx, max(d.total, minTimeout), errOver)
	defer cancel()
	return locker.Acquire(ctx, name, append(slices.Clip(options),
		redlock.WithRetryDelay(d.shortest, d.longest), redlock.WithOutageTolerance(math.MaxInt64))...)
}

// locked takes the outcome of locking.
func (m *Mutex) locked(ctx context.Context, k *redlock.Lock, err error) error {
	if err == nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.holdLocked(k)
		return nil
	}
	if ctx.Err() == nil {
		if !errors.Is(err, redlock.ErrTaken) && !errors.Is(err, redlock.ErrNoQuorum) {
			return err // no matter of votes
		}
		if said, _ := votes(err); said != nil {
			return said
		}
	}
	return fmt.Errorf("%w: %w", ErrFailed, err)
}

// holdLocked makes the lock that of the mutex.
func (m *Mutex) holdLocked(k *redlock.Lock) {
	m.lock, m.ended = k, false
	m.value, m.until = compat.NewSecret(k.Token()), time.Now().Add(k.Validity())
}

// Unlock is [Mutex.UnlockContext] without a context.
func (m *Mutex) Unlock() (bool, error) { return m.UnlockContext(context.Background()) }

// UnlockContext unlocks m and reports whether a quorum of nodes held the lock
// until then. ctx bounds only the waiting: the lock is deleted even if it has
// ended.
//
// It returns [ErrLockAlreadyExpired] if no quorum had the lock any more, joined with
// *[RedisError] for each node that failed; what is left of it is deleted all the
// same. If too few nodes answered it returns those alone; the lock is still
// deleted where that is possible, on nodes that come back within the expiry, too,
// unless [WithGenValueFunc] was given. Unlock may be called again, to find out.
func (m *Mutex) UnlockContext(ctx context.Context) (bool, error) {
	m.mu.Lock()
	k, value := m.lock, m.value.Reveal()
	m.lock, m.ended = nil, true
	m.mu.Unlock()
	ok, err := m.unlocked(m.unlock(orBackground(ctx), k, value))
	m.mu.Lock()
	defer m.mu.Unlock()
	if !ok && m.ended && m.value.Reveal() == value && !errors.Is(err, ErrLockAlreadyExpired) {
		m.lock = k // the next Unlock asks what became of it
	}
	return ok, err
}

func (m *Mutex) unlock(ctx context.Context, k *redlock.Lock, value string) error {
	if k != nil && k.Validity() > 0 {
		return k.Release(ctx)
	}
	// Nobody else can have had the lock if a quorum still has the value: that of this
	// mutex, or extended by another with the value.
	resumed, err := m.resume(ctx, value, redlock.WithMinValidity(0))
	switch {
	case err == nil:
		err = resumed.Release(ctx)
	case ctx.Err() != nil || errors.Is(err, redlock.ErrLost) || errors.Is(err, redlock.ErrNoQuorum):
		m.discard(value) // in the background
	}
	if k != nil && (err != nil || m.genValueFunc == nil) { // its commands may have been delayed, and then need cleaning up
		switch left := k.Release(ctx); {
		case errors.Is(err, redlock.ErrClosed):
			return left
		case errors.Is(err, redlock.ErrLost) && !errors.Is(left, redlock.ErrLost):
			return nil // the Unlock before has deleted it
		}
	}
	return err
}

func (m *Mutex) unlocked(err error) (bool, error) {
	switch _, said := votes(err); {
	case err == nil:
		return true, nil
	case errors.Is(err, redlock.ErrLost) && said == nil:
		return false, ErrLockAlreadyExpired // by itself: programs compare
	case errors.Is(err, redlock.ErrLost):
		return false, errors.Join(ErrLockAlreadyExpired, said)
	case errors.Is(err, redlock.ErrNoQuorum) && said != nil:
		return false, said
	}
	return false, err
}

// Extend is [Mutex.ExtendContext] without a context.
func (m *Mutex) Extend() (bool, error) { return m.ExtendContext(context.Background()) }

// ExtendContext begins the expiry anew and reports whether it has.
//
// It returns [ErrExtendFailed] if the lock has ended, though the nodes still have it, and
// *[ErrTaken] if they have not. If too few answered, it returns *[ErrNodeTaken] and *[RedisError]; then
// the lock stays valid for as long as it was. ctx bounds the waiting.
func (m *Mutex) ExtendContext(ctx context.Context) (bool, error) {
	m.mu.Lock()
	held, value, ended := m.lock, m.value.Reveal(), m.ended
	m.mu.Unlock()
	defer runtime.KeepAlive(m)
	ctx = orBackground(ctx)
	k, token := held, value
	if ended { // what is left of it is being deleted
		k, token = nil, ""
	}
	err := persist(ctx, func() (err error) {
		if k != nil {
			return k.Renew(ctx)
		}
		k, err = m.resume(ctx, token)
		return err
	})
	if err == nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.lock == held && !m.ended { // or it was unlocked, or locked again, meanwhile
			m.holdLocked(k)
		}
		return true, nil
	}
	if said, _ := votes(err); said != nil {
		return false, said
	}
	if errors.Is(err, redlock.ErrLost) {
		if ok, said := m.ask(ctx, nil, value); !ok && ctx.Err() == nil {
			return false, said // as redsync says of a lock that is gone
		}
	}
	return false, fmt.Errorf("%w: %w", ErrExtendFailed, err)
}

// persist tries again if too few nodes reply, for as long as go-redis waits for a reply. Programs rely on it that an
// outage of a moment ends no lock.
func persist(ctx context.Context, try func() error) error {
	for enough := time.After(3 * time.Second); ; {
		err := try()
		if !errors.Is(err, redlock.ErrNoQuorum) {
			return err
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-enough:
			return err
		case <-ctx.Done():
			return err
		}
	}
}

// Valid is [Mutex.ValidContext] without a context.
//
// Deprecated: the answer is old when it comes. Use Until.
func (m *Mutex) Valid() (bool, error) { return m.ValidContext(context.Background()) }

// ValidContext asks the nodes whether a quorum of them has the lock. The error is
// *[ErrTaken], or has an *[ErrNodeTaken] or a *[RedisError] for each node that has not,
// also together with true. Once the validity is over, no node counts as having it. It
// waits for every node, up to the node timeout.
//
// Deprecated: the answer is old when it comes. Use Until.
func (m *Mutex) ValidContext(ctx context.Context) (bool, error) {
	m.mu.Lock()
	k, value, ended := m.lock, m.value.Reveal(), m.ended
	m.mu.Unlock()
	defer runtime.KeepAlive(m)
	if ended || k != nil && k.Validity() == 0 {
		k, value = nil, "" // the nodes may not know yet
	}
	return m.ask(orBackground(ctx), k, value)
}

// inspect returns what the nodes have. Lock returns with a quorum, so the acquisition of k may still
// be queued for another node, where an inspection overtakes it. Then inspect asks again,
// a few times at most: on a busy Locker, the queued calls may be those of other locks.
func (m *Mutex) inspect(ctx context.Context, locker *redlock.Locker, k *redlock.Lock) (*admin.Status, error) {
	const tries = 10
	for try := 1; ; try++ {
		before := locker.Nodes()
		status, err := admin.Of(locker).Inspect(ctx, m.name)
		if err != nil || k == nil || try == tries {
			return status, err
		}
		overtook := false
		for i, n := range status.Nodes {
			overtook = overtook || before[i].Waiting > 0 && n.Err == nil && n.Token() != k.Token()
		}
		if !overtook {
			return status, nil
		}
		time.Sleep(minDelay)
	}
}

// ask asks all nodes whether they have the value. k is the lock that is held with it, or nil.
func (m *Mutex) ask(ctx context.Context, k *redlock.Lock, value string) (bool, error) {
	locker, err := m.redsync.start()
	if err != nil {
		return false, err
	}
	status, err := m.inspect(ctx, locker, k)
	if err != nil {
		return false, err
	}
	said := &redlock.QuorumError{Quorum: status.Quorum, Outcome: redlock.ErrLost}
	for _, n := range status.Nodes {
		vote := redlock.VoteRefused
		switch {
		case n.Err != nil:
			vote = redlock.VoteFailed
		case n.Token() == value && value != "":
			vote = redlock.VoteGranted
			said.Granted++
		}
		said.Nodes = append(said.Nodes, redlock.NodeError{Vote: vote, Err: n.Err})
	}
	err, _ = votes(said)
	return said.Granted >= said.Quorum, err
}

// resume returns the lock that is held under a value. That it had to be
// extended for that is no harm.
func (m *Mutex) resume(ctx context.Context, value string, more ...redlock.LockOption) (*redlock.Lock, error) {
	locker, options, err := m.begin()
	if err != nil {
		return nil, err
	}
	if value == "" {
		return nil, fmt.Errorf("%w: not held", redlock.ErrLost)
	}
	return locker.Resume(ctx, []string{m.name}, value, append(options, more...)...)
}

// discard deletes what is left of a lock that could not be resumed.
func (m *Mutex) discard(value string) {
	if locker, err := m.redsync.start(); err == nil {
		compat.Discard(locker, m.name, value, m.expiry, m.like())
	}
}

// begin returns what it takes to begin an operation.
func (m *Mutex) begin() (*redlock.Locker, []redlock.LockOption, error) {
	locker, err := m.redsync.start()
	switch {
	case err != nil:
		return nil, nil, err
	case !(m.timeoutFactor > 0): // not NaN either
		return nil, nil, fmt.Errorf("%w: WithTimeoutFactor(%v): not positive", redlock.ErrConfig, m.timeoutFactor)
	}
	ttl := m.expiry.Truncate(time.Millisecond)
	options := []redlock.LockOption{
		redlock.WithTTL(ttl),
		redlock.WithDriftFactor(m.driftFactor),
		redlock.WithMinValidity(m.minValidity(ttl)),
		compat.WithRules(m.like()),
	}
	return locker, options, nil
}

func (m *Mutex) like() compat.Rules {
	like := compat.Rules{NoRefill: !m.setNXOnExtend, SteadyDelay: true}
	if m.genValueFunc != nil {
		like.DrawToken = m.draw
	}
	return like
}

// draw makes the value of a try. If m is locked, or being locked by somebody else, it is another one each time: cleaning up
// after a try that has failed must not unlock m.
func (m *Mutex) draw() (string, error) {
	value, err := m.genValueFunc()
	m.mu.Lock()
	defer m.mu.Unlock()
	again := value == m.drawn.Reveal()
	m.drawn = compat.NewSecret(value)
	if err == nil && again && (m.trying.Load() > 1 || m.lock != nil && m.lock.Validity() > 0) {
		value = rand.Text()
	}
	return value, err
}

// minValidity returns what is left of the lock after a try that took as long as
// it may.
func (m *Mutex) minValidity(ttl time.Duration) time.Duration {
	if m.timeoutFactor >= 1 {
		return 0
	}
	timeout := max(time.Duration(float64(ttl)*m.timeoutFactor), minTimeout)
	return max(ttl-clock.Drift(ttl, m.driftFactor)-timeout, 0)
}

func orBackground(ctx context.Context) context.Context {
	if ctx == nil {
		return context.Background()
	}
	return ctx
}
