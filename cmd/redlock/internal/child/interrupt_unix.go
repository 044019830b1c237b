//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// Raise ends this process by SIGINT, unless i is [NotInterrupted]. A shell stops its script after
// Ctrl-C only if it got the signal itself and its command has died of it; an exit status of 130 is
// not enough. Raise returns if the signal cannot end this process.
func (i Interrupt) Raise() {
	// The kernel spares process 1, as in a container, and the Go runtime would then exit with 2.
	if i == NotInterrupted || os.Getpid() == 1 || signal.Ignored(syscall.SIGINT) {
		return
	}
	target := os.Getpid()
	if i == InterruptedAlone {
		target = 0 // The terminal would have signalled our whole group, had it not been lent.
	}
	signal.Reset(syscall.SIGINT)
	if syscall.Kill(target, syscall.SIGINT) == nil {
		time.Sleep(10 * time.Second) // Another thread may get the signal, and must not lose to the exit.
	}
}
