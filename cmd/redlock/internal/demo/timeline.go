package demo

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/redquorum/go-redlock/clock"
)

// rowLength is the time that one row of the timeline stands for.
const rowLength = 250 * time.Millisecond

// timeline prints who held the lock, and which nodes had failed.
type timeline struct {
	out   io.Writer
	nodes []*node
	clock clock.Clock
	began time.Duration

	mu    sync.Mutex // guards what follows
	last  time.Duration
	since [contenders]time.Duration // when those who hold the lock got it, or when the row began; 0: they do not hold it
	held  [contenders]time.Duration // for how long, in this row
	news  []string
}

func newTimeline(out io.Writer, nodes []*node) *timeline {
	t := &timeline{out: out, nodes: nodes, clock: clock.System()}
	t.began = t.clock.Elapsed()

	var line strings.Builder
	line.WriteString("   time ")
	for i := range contenders {
		line.WriteString(" " + label(i))
	}
	line.WriteString("  ")
	for i := range nodes {
		fmt.Fprintf(&line, " %-2d", i+1)
	}
	t.print(line.String())
	return t
}

// label names a contender: a letter for its Locker, and a number.
func label(contender int) string {
	return fmt.Sprintf("%c%d", 'A'+contender/perLocker, 1+contender%perLocker)
}

// print ignores errors: nobody may be reading any more, and the verdict stands all the same.
func (t *timeline) print(line string) { _, _ = fmt.Fprintln(t.out, strings.TrimRight(line, " ")) }

// now returns the time since the beginning.
func (t *timeline) now() time.Duration { return t.clock.Elapsed() - t.began }

// tell shows a text in the next row.
func (t *timeline) tell(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.news = append(t.news, fmt.Sprintf(format, args...))
}

// holds notes that a contender holds the lock, until the returned function is called.
func (t *timeline) holds(contender int) (end func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.since[contender] = t.now()
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.held[contender] += t.now() - t.since[contender]
		t.since[contender] = 0
	}
}

// row prints what has happened since the last row. Whoever reads it may be slow, and must not hold up the contenders.
func (t *timeline) row() { t.print(t.next()) }

func (t *timeline) next() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	var line strings.Builder
	fmt.Fprintf(&line, "%6.2fs ", now.Seconds())

	for i := range contenders {
		if t.since[i] != 0 {
			t.held[i] += now - t.since[i]
			t.since[i] = now
		}
		line.WriteString(" " + bar(float64(t.held[i])/float64(now-t.last)))
		t.held[i] = 0
	}

	line.WriteString("  ")
	for _, n := range t.nodes {
		line.WriteString(" " + n.state().String() + " ")
	}

	indent := strings.Repeat(" ", utf8.RuneCountInString(line.String())+1)
	line.WriteString(" " + strings.Join(t.news, "\n"+indent))
	t.last, t.news = now, nil
	return line.String()
}

// bar fills a part of two columns, in eighths of a column. What is not nothing can be seen.
func bar(share float64) string {
	eighths := min(int(share*16+0.5), 16)
	if share > 0 {
		eighths = max(eighths, 1)
	}

	text := strings.Repeat("█", eighths/8)
	if rest := eighths % 8; rest > 0 {
		text += string([]rune("▏▎▍▌▋▊▉")[rest-1])
	}
	return text + strings.Repeat(" ", 2-utf8.RuneCountInString(text))
}
