package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/redlock"
)

// Exit statuses; see also exitNoQuorum.
const (
	exitOK     = 0
	exitFailed = 1 // what was asked for could not be done, or the answer is no
	exitUsage  = 2 // the command line makes no sense
)

// redlock run passes on its command's exit status. Its own statuses, 193 to 197, avoid those of
// signals (128+n, up to 192), sysexits (64 to 78), timeout (124, 125), systemd (200 to 245) and
// ssh (255).
const (
	exitNotExecutable = 126 // as shells have it
	exitNotFound      = 127 // as shells have it
	exitSignal        = 128 // + the number of the signal
	exitTaken         = 193 // others hold the lock
	exitNoQuorum      = 194 // too few nodes answered; other subcommands have it, too
	exitLost          = 195 // the lock was lost, and the command stopped
	exitRunUsage      = 196 // the command line makes no sense
	exitRunFailed     = 197 // anything else that is not the command's doing
)

// exitError ends the program with a status of its own. Without a cause nothing
// is printed: the subcommand has said everything.
type exitError struct {
	status int
	cause  error
}

func (e *exitError) Error() string {
	if e.cause == nil {
		return fmt.Sprintf("exit status %d", e.status)
	}
	return e.cause.Error()
}

func (e *exitError) Unwrap() error { return e.cause }

func usage(format string, args ...any) error {
	return &exitError{exitUsage, fmt.Errorf(format, args...)}
}

func onUsageError(_ context.Context, _ *cli.Command, err error, _ bool) error {
	return &exitError{exitUsage, err}
}

func exitStatus(err error) (status int, silent bool) {
	var exit *exitError
	var interrupted *interruption
	switch {
	case err == nil:
		return exitOK, true
	case errors.As(err, &exit):
		// With redlock run -E 0 a conflict is not an error, so print nothing.
		return exit.status, exit.cause == nil || exit.status == exitOK
	case errors.As(err, &interrupted):
		return interrupted.status(), false
	case errors.Is(err, redlock.ErrConfig):
		return exitUsage, false
	case noQuorum(err):
		return exitNoQuorum, false
	}
	return exitFailed, false
}

// noQuorum reports whether err means that too few nodes replied. A wait that timed out counts too,
// if no node reported a holder.
func noQuorum(err error) bool {
	var failed *redlock.QuorumError
	timedOut := errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, redlock.ErrTaken) &&
		errors.As(err, &failed) && failed.Refused == 0
	return timedOut || errors.Is(err, redlock.ErrNoQuorum)
}

// outcome returns the word for an error that ends the program with a status.
func outcome(err error, status int) string {
	switch {
	case errors.As(err, new(*interruption)):
		return "interrupted"
	case errors.Is(err, errRunningOut), errors.Is(err, redlock.ErrLost):
		return "lost"
	case noQuorum(err):
		return "no_quorum"
	case errors.Is(err, redlock.ErrTaken), errors.Is(err, context.DeadlineExceeded):
		return "taken"
	// Last: --conflict-exit-code can make these the status of what is above.
	case status == exitUsage, status == exitRunUsage:
		return "usage"
	case status == exitNotFound, status == exitNotExecutable:
		return "not_executable"
	}
	return "failed"
}
