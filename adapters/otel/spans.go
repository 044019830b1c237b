package redlockotel

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/redquorum/go-redlock/redlock"
)

// spans records each span when it is over. It remembers the locks that are held, because the close
// of a Locker ends them without an event.
type spans struct {
	tracer trace.Tracer
	own    attribute.KeyValue

	mu    sync.Mutex // It guards what follows.
	held  map[holdKey][]span
	early map[holdKey]int // It counts losses that have overtaken the event of their acquisition.
}

// holdKey is all that events say about which lock they belong to. Readers can have the same key.
type holdKey struct {
	trace  trace.TraceID
	parent trace.SpanID
	names  string
	shared bool
}

// span is a span that has not been recorded yet.
type span struct {
	parent  context.Context
	start   time.Time
	names   []string
	shared  bool
	fencing uint64
}

func (s span) key() holdKey {
	parent := trace.SpanContextFromContext(s.parent)
	return holdKey{parent.TraceID(), parent.SpanID(), fmt.Sprintf("%q", s.names), s.shared}
}

func newSpans(tracer trace.Tracer, own attribute.KeyValue) *spans {
	return &spans{tracer: tracer, own: own, held: map[holdKey][]span{}, early: map[holdKey]int{}}
}

func (s *spans) observe(ctx context.Context, e redlock.Event) {
	if !trace.SpanContextFromContext(ctx).IsValid() {
		return
	}

	now := time.Now()
	switch e := e.(type) {
	case redlock.AcquireDone:
		if e.Err == nil {
			s.beginHold(span{ctx, now, e.Names, e.Shared, e.FencingToken})
		}
		s.record("redlock.wait", span{ctx, now.Add(-e.Waited), e.Names, e.Shared, e.FencingToken}, now, resultOf(e.Err, acquired))
	case redlock.Lost:
		hold := s.endHold(span{parent: ctx, start: now.Add(-e.Held), names: e.Names, shared: e.Shared})
		s.record("redlock.hold", hold, now, lost, reasonOf(e.Reason))
	case redlock.ReleaseDone:
		if endsHold(e) {
			hold := s.endHold(span{parent: ctx, start: now.Add(-e.Took - e.Held), names: e.Names, shared: e.Shared})
			s.record("redlock.hold", hold, now, resultOf(e.Err, released))
		}
	}
}

func (s *spans) beginHold(hold span) {
	key := hold.key()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch s.early[key] {
	case 0:
		s.held[key] = append(s.held[key], hold)
	case 1:
		delete(s.early, key)
	default:
		s.early[key]--
	}
}

// endHold forgets and returns the hold whose start is nearest to what the last event of a lock says.
func (s *spans) endHold(estimate span) span {
	key := estimate.key()
	s.mu.Lock()
	defer s.mu.Unlock()

	holds := s.held[key]
	if len(holds) == 0 {
		s.early[key]++
		return estimate
	}

	nearest := 0
	for i, h := range holds {
		if h.start.Sub(estimate.start).Abs() < holds[nearest].start.Sub(estimate.start).Abs() {
			nearest = i
		}
	}

	hold := holds[nearest]
	if s.held[key] = slices.Delete(holds, nearest, nearest+1); len(holds) == 1 {
		delete(s.held, key)
	}
	return hold
}

func (s *spans) close() {
	s.mu.Lock()
	held := s.held
	s.held = map[holdKey][]span{}
	s.mu.Unlock()

	for _, holds := range held {
		for _, hold := range holds {
			s.record("redlock.hold", hold, time.Now(), closed)
		}
	}
}

// record creates a span that is over, and backdates it to its true start, so none is ever left
// open.
func (s *spans) record(name string, of span, end time.Time, r result, attrs ...attribute.KeyValue) {
	names := make([]string, len(of.names))
	for i, n := range of.names {
		names[i] = text(n)
	}
	attrs = append(attrs, s.own, keyNames.StringSlice(names), keyShared.Bool(of.shared), r.attribute())
	attrs = append(attrs, r.errorType()...)
	if of.fencing != 0 {
		attrs = append(attrs, keyFencingToken.Int64(int64(of.fencing)))
	}

	_, recorded := s.tracer.Start(of.parent, name, trace.WithTimestamp(of.start), trace.WithAttributes(attrs...))
	if r.isFailure() {
		// The error's text stays out, because it quotes servers and callbacks, which may repeat secrets.
		recorded.SetStatus(codes.Error, string(r))
	}
	recorded.End(trace.WithTimestamp(end))
}
