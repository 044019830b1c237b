//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// A bystander is a helper in the process group that we share with the command. It gets the signals that go
// to the whole group, and so tells them from those that were sent to us alone, which we must pass on.
// Go does not show where a signal has come from.
//
// A signal to the whole group can still reach the command twice, if we are starting the command or
// are handling an earlier signal of the same kind.
type bystander struct {
	*helper
	unread    int           // replies that were too late for their request
	unmatched signalCounts  // the group's signals whose copies we have not read yet
	countedAt [32]time.Time // when each count last grew, plus any time that has been discounted
}

// signalCounts has a number for each signal.
type signalCounts [32]uint16

// startBystander starts program as a bystander, or returns nil.
func startBystander(program string) *bystander {
	h, err := startHelper(&exec.Cmd{Path: program}, bystanderRole)
	if err != nil {
		return nil
	}
	return &bystander{helper: h}
}

// awaitReady returns false if the bystander has died instead.
func (w *bystander) awaitReady() bool {
	_, err := receive[signalCounts](w.pipes)
	return err == nil
}

// ask returns the signals since the last request, or none if the bystander does not answer.
func (w *bystander) ask() (counts signalCounts) {
	err := send(w.pipes, byte(0))
	if err != nil {
		return signalCounts{}
	}

	_ = w.in.SetReadDeadline(time.Now().Add(helperTimeout)) // Pipes have deadlines.
	for w.unread++; w.unread > 0; w.unread-- {
		if counts, err = receive[signalCounts](w.pipes); err != nil {
			_ = w.cmd.Process.Signal(syscall.SIGCONT) // It may have been stopped together with us.
			return signalCounts{}
		}
	}
	return counts
}

// update fetches the bystander's new signals. The system merges signals that come in quick succession, so
// some are never matched. They must not hide later ones.
func (w *bystander) update() {
	now := time.Now()
	for s, n := range w.ask() {
		if now.Sub(w.countedAt[s]) > together {
			w.unmatched[s] = 0
		}
		if n > 0 {
			w.unmatched[s] += n
			w.countedAt[s] = now
		}
	}
}

// discountTimeSince keeps the counts from ageing while we were busy, and so could not read their copies.
// On an overloaded machine, passing one signal on can take seconds. The SIGCONT of fg would then count as
// sent to us alone, and cancel the Ctrl-Z that has followed it.
func (w *bystander) discountTimeSince(began time.Time) {
	busy := time.Since(began)
	for s := range w.countedAt {
		w.countedAt[s] = w.countedAt[s].Add(busy)
	}
}

// match reports whether a signal that we have read went to the whole group.
func (w *bystander) match(s syscall.Signal) bool {
	w.update()
	if w.unmatched[s] == 0 {
		return false
	}

	// Stop signals discard some copies of SIGCONT, so they cannot be counted. Passing one on by mistake
	// would cancel the next Ctrl-Z.
	if s != syscall.SIGCONT {
		w.unmatched[s]--
	}
	return true
}

// serveAsBystander must run on the main thread. The system signals the newest process of a group first, and
// prefers its main thread. So a signal about which redlock asks has been handled before the request is read.
func serveAsBystander(p pipes) {
	signals := make(chan os.Signal, 64)
	signal.Notify(signals, slices.Concat(ending, crashing, others, stopping)...)

	var counts signalCounts // The first reply says that the bystander is ready.
	for send(p, counts) == nil {
		if _, err := receive[byte](p); err != nil {
			return
		}
		counts = countSignals(signals)
	}
}

// countSignals empties a channel of all signals that have been handled.
func countSignals(signals <-chan os.Signal) (counts signalCounts) {
	// Stop waits until every signal that has been handled is in its channels.
	barrier := make(chan os.Signal, 1)
	signal.Notify(barrier, syscall.SIGWINCH)
	signal.Stop(barrier)

	for len(signals) > 0 {
		s := <-signals
		counts[s.(syscall.Signal)]++
		if slices.Contains(stopping, s) { // It discards a SIGCONT that is pending here, but perhaps not in redlock.
			counts[syscall.SIGCONT] = max(counts[syscall.SIGCONT], 1)
		}
	}
	return counts
}
