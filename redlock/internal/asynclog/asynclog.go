// Package asynclog keeps a logger that blocks from holding up those who log. The default logger does
// block, when nobody reads standard error.
package asynclog

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Size is how many lines may wait. Further ones are dropped and counted.
const Size = 1024

// A Queue passes lines on to a handler, in order, on a goroutine that runs only while lines wait.
type Queue struct {
	to slog.Handler

	mu      sync.Mutex // mu guards the fields below.
	lines   []line
	dropped int // dropped counts the lines that were dropped since the last report of that.
	writing bool
	closed  bool

	idle chan struct{} // idle is closed once the latest writer has nothing more to write.
}

type line struct {
	to     slog.Handler
	record slog.Record
}

// New returns a queue for the handler of a logger.
func New(to *slog.Logger) *Queue {
	q := &Queue{to: to.Handler(), idle: make(chan struct{})}
	close(q.idle)
	return q
}

// Logger returns a logger that never waits for the queue's handler.
func (q *Queue) Logger() *slog.Logger { return slog.New(handler{q, q.to}) }

// Close makes the queue ignore later lines. The result is closed once the lines so far are written.
func (q *Queue) Close() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	return q.idle
}

func (q *Queue) add(l line) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.closed:
	case len(q.lines) >= Size:
		q.dropped++
	default:
		q.lines = append(q.lines, l)
		if !q.writing {
			q.writing = true
			q.idle = make(chan struct{})
			go q.write(q.idle)
		}
	}
}

func (q *Queue) write(idle chan<- struct{}) {
	defer close(idle)
	for lines := q.take(); lines != nil; lines = q.take() {
		for _, l := range lines {
			_ = l.to.Handle(context.Background(), l.record) // A slog.Logger ignores this error, too.
		}
	}
}

// take returns the lines that wait, and one for those that were dropped. After nil, write must return.
func (q *Queue) take() []line {
	q.mu.Lock()
	defer q.mu.Unlock()
	lines := q.lines
	if q.dropped > 0 {
		r := slog.NewRecord(time.Now(), slog.LevelError, "log lines were dropped, because the logger is too slow", 0) //nolint:forbidigo // A log shows the wall time.
		r.AddAttrs(slog.Int("lines", q.dropped))
		lines = append(lines, line{q.to, r})
	}
	q.lines, q.dropped, q.writing = nil, 0, lines != nil
	return lines
}

// handler is a [slog.Handler] that queues its records for another.
type handler struct {
	queue *Queue
	to    slog.Handler
}

func (h handler) Enabled(ctx context.Context, level slog.Level) bool { return h.to.Enabled(ctx, level) }

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.queue, h.to.WithAttrs(attrs)}
}

func (h handler) WithGroup(name string) slog.Handler { return handler{h.queue, h.to.WithGroup(name)} }

func (h handler) Handle(_ context.Context, r slog.Record) error {
	h.queue.add(line{h.to, r.Clone()}) //nolint:contextcheck // The line is written after the call has ended.
	return nil
}
