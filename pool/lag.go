package pool

import (
	"fmt"
	"runtime"
	"time"
)

// In a busy process, a timer fires before the goroutines that the network has woken get their turn.
// So whoever is about to report a timeout yields first, and learns how long a turn takes.

// minLag is what a goroutine of any process may have to wait now and then.
const minLag = 100 * time.Millisecond

// yield lets the goroutines run that are ready.
func (p *Pool) yield() {
	began := p.config.Clock.Elapsed()
	runtime.Gosched()
	p.lag.Store(max(int64(p.config.Clock.Elapsed()-began), p.lag.Load()/2)) // One lucky turn says little.
}

// starved reports whether recent yields took so long that a timeout says little about the node.
func (p *Pool) starved() bool { return time.Duration(p.lag.Load()) > max(p.config.Timeout/2, minLag) }

// yieldToBatch lets other goroutines run, so that their calls share a system call. A starved process
// cannot afford that wait.
func (p *Pool) yieldToBatch() {
	if !p.starved() {
		runtime.Gosched()
	}
}

// withoutLag returns how much of a round trip is the node's, rather than the reader's wait for a processor.
func (p *Pool) withoutLag(took time.Duration) time.Duration {
	if p.starved() {
		return max(took-time.Duration(p.lag.Load()), 0)
	}
	return took
}

// unlessStarved returns a timeout, or the reason for it if that is in this process.
func (p *Pool) unlessStarved(timeout error) error {
	if p.starved() {
		return starvedError{time.Duration(p.lag.Load())}
	}
	return timeout
}

// starvedError is [ErrTimeout] in a process that lacks CPU.
type starvedError struct{ lag time.Duration }

func (e starvedError) Error() string {
	return fmt.Sprintf("this process is short of CPU: its goroutines wait %v for a processor", e.lag.Round(minLag))
}

func (starvedError) Unwrap() error { return ErrTimeout }
