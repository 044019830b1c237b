package node

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/base/hedge"
	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/pool"
)

// A witness asks one Sentinel or cluster member the same question again and again, on a connection
// that stays open. Only questions cause traffic, and one is in flight at a time.
//
// A question outlives those who have asked it, so a slow witness keeps its connection, and a slow
// dial still ends in one. A router may also have forgotten the connection, so a question that takes
// unusually long is repeated on a new one, and the first answer counts.
type witness[A any] struct {
	witnessConfig[A]

	ctx     context.Context // ctx ends with dismiss, or with the node.
	dismiss context.CancelFunc
	took    atomic.Int64 // The latest answer took this long on its connection, up to a limit.

	mu      sync.Mutex       // mu guards askers and serving.
	askers  []func(A, error) // These wait for the answer to the next question.
	serving bool

	// line is the open connection, or nil. Only the goroutine that runs serve uses it.
	line *line[A]
}

type witnessConfig[A any] struct {
	timeout time.Duration // timeout is the node timeout.
	clock   clock.Clock
	spawn   func(func()) // spawn starts a goroutine that the node waits for.

	// connect opens a connection that is closed when ctx ends, and returns how to ask on it. After an
	// error of that function the connection is not used again.
	connect func(ctx context.Context) (query func() (A, error), err error)

	// prepare, unless it is nil, is called before each question, and may replace the line.
	prepare func()
}

// A line is a connection to a witness.
type line[A any] struct {
	query  func() (A, error)
	hangUp context.CancelFunc
}

// answer is what a witness has said on a line that is still open.
type answer[A any] struct {
	said A
	on   *line[A]
	took time.Duration
}

func newWitness[A any](ctx context.Context, c witnessConfig[A]) *witness[A] {
	w := &witness[A]{witnessConfig: c}
	w.ctx, w.dismiss = context.WithCancel(ctx)
	return w
}

// ask has another goroutine call tell, with the answer to a question that is sent after this call.
func (w *witness[A]) ask(tell func(A, error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.askers = append(w.askers, tell); !w.serving {
		w.serving = true
		w.spawn(w.serve)
	}
}

// patience returns for how long it is worth waiting for an answer, which may follow one that is in flight.
func (w *witness[A]) patience() time.Duration { return 2*w.timeout + 2*time.Duration(w.took.Load()) }

func (w *witness[A]) serve() {
	for askers := w.takeAskers(); askers != nil; askers = w.takeAskers() {
		if w.prepare != nil {
			w.prepare()
		}

		a, err := w.question()
		if w.line = a.on; err == nil {
			w.took.Store(int64(min(a.took, connpolicy.SlowLimit/4))) // A witness that was frozen is not slow for good.
		}

		for _, tell := range askers {
			tell(a.said, err)
		}
	}
}

// takeAskers returns nil if there are none. Then serve must return.
func (w *witness[A]) takeAskers() (askers []func(A, error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	askers, w.askers, w.serving = w.askers, nil, w.askers != nil
	return askers
}

// question asks on the open line, and on new ones while that brings no answer. It closes all lines
// but that of the answer.
func (w *witness[A]) question() (a answer[A], err error) {
	const maxLines, retryPause = 8, 500 * time.Millisecond
	limit := max(connpolicy.SlowLimit, 2*connpolicy.ConnectTimeouts*w.timeout)
	ctx, cancel := context.WithTimeout(w.ctx, limit)
	defer cancel()

	attempts := hedge.New(ctx, func(unused answer[A]) { unused.on.hangUp() })
	defer attempts.Close()

	if open := w.line; open != nil {
		attempts.Start(func(ctx context.Context) (answer[A], error) { return w.askOn(ctx, open) })
		if a, err = attempts.Await(max(w.timeout/2, 2*time.Duration(w.took.Load()))); err == nil {
			return a, nil
		}
	}

	for {
		attempts.Start(w.askOnNewLine)
		a, err = attempts.Await(max(connpolicy.ConnectTimeouts*w.timeout, limit/maxLines))
		if err != nil && !errors.Is(err, hedge.ErrPending) && attempts.Running() {
			// An attempt has failed, but another may still answer. Without this pause, a server
			// that rejects new connections would be dialled in a tight loop meanwhile.
			a, err = attempts.Await(retryPause)
		}

		switch {
		case err != nil && ctx.Err() != nil:
			return a, pool.ErrTimeout
		case err == nil, !attempts.Running():
			return a, err
		}
	}
}

func (w *witness[A]) askOnNewLine(ctx context.Context) (answer[A], error) {
	l, err := w.open(ctx)
	if err != nil {
		return answer[A]{}, err
	}
	return w.askOn(ctx, l)
}

// open returns a line that outlives ctx, unless that ends first.
func (w *witness[A]) open(ctx context.Context) (*line[A], error) {
	lasting, hangUp := context.WithCancel(w.ctx)
	defer context.AfterFunc(ctx, hangUp)()
	query, err := w.connect(lasting) //nolint:contextcheck // The line outlives the question.
	if err != nil {
		hangUp()
		return nil, err
	}
	return &line[A]{query, hangUp}, nil
}

// askOn closes the line unless it brings an answer before ctx ends. The connections of a tunnel may
// have no deadlines.
func (w *witness[A]) askOn(ctx context.Context, l *line[A]) (answer[A], error) {
	began, stop := w.clock.Elapsed(), context.AfterFunc(ctx, l.hangUp)
	said, err := l.query()
	if !stop() {
		err = pool.ErrTimeout // The end of ctx hangs up the line, even if an answer has come.
	}
	if err != nil {
		l.hangUp()
		return answer[A]{}, err
	}
	return answer[A]{said, l, w.clock.Elapsed() - began}, nil
}

// longestPatience returns that of the slowest of the witnesses.
func longestPatience[A any](asked []*witness[A]) (longest time.Duration) {
	for _, w := range asked {
		longest = max(longest, w.patience())
	}
	return longest
}
