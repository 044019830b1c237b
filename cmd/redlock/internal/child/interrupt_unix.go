//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// RaiseInterrupt ends this process by SIGINT. A shell stops its script after Ctrl-C only if its command
// has died of that signal; an exit status of 130 is not enough. It returns if the signal cannot end this
// process.
func RaiseInterrupt() {
	// The kernel spares process 1, as in a container, and the Go runtime would then exit with 2.
	if os.Getpid() == 1 || signal.Ignored(syscall.SIGINT) {
		return
	}
	signal.Reset(syscall.SIGINT)
	if syscall.Kill(os.Getpid(), syscall.SIGINT) == nil {
		time.Sleep(10 * time.Second) // Another thread may get the signal, and must not lose to the exit.
	}
}
