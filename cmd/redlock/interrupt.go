package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"

	"github.com/redquorum/go-redlock/cmd/redlock/internal/child"
)

// interruption is the cause of a context that a signal has ended.
type interruption struct{ signal os.Signal }

func (i *interruption) Error() string { return "ended by a signal (" + i.signal.String() + ")" }

// status is what a shell says of a program that the signal has ended.
func (i *interruption) status() int {
	if n, ok := i.signal.(syscall.Signal); ok {
		return exitSignal + int(n)
	}
	return exitFailed
}

// ending is how the program ends: by SIGINT if it was interrupted, or else with the status.
type ending struct {
	status      int
	interrupted bool
}

// commandError is the failure of the command that redlock run has run. It is not printed.
type commandError struct{ result child.Result }

func (e *commandError) Error() string { return e.Unwrap().Error() }
func (e *commandError) Unwrap() error { return &exitError{status: e.result.Status} }

// endingOf lets SIGINT end the program only where a shell shows that as the same status. So a
// command that handles Ctrl-C and ends with another status keeps it.
func endingOf(err error, status int) ending {
	var command *commandError
	switch {
	case status != exitSignal+int(syscall.SIGINT):
	case errors.As(err, &command):
		return ending{status, command.result.Interrupted}
	case errors.As(err, new(*interruption)):
		return ending{status, true}
	}
	return ending{status: status}
}

// interruptible returns a context that ends, with an interruption as its
// cause, when the program is asked to end. The first signal asks for a clean
// end; the second has its usual effect. HUP and INT stay ignored if they were when
// the program was started (nohup, a script's background jobs).
func interruptible(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	signals := make(chan os.Signal, 1)
	for _, s := range []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT} {
		if !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}

	go func() {
		defer signal.Stop(signals)
		select {
		case s := <-signals:
			cancel(&interruption{s})
		case <-ctx.Done():
		}
	}()

	return ctx, func() { cancel(context.Canceled) }
}
