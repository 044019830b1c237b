package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/redquorum/go-redlock/redlock"
)

// The JSON of this program is for other programs: a field that is there keeps
// its name and its meaning. Durations are milliseconds.

// failure is what --json prints to standard error instead of a message.
type failure struct {
	Error errorReport `json:"error"`
}

type errorReport struct {
	// Outcome is one word to branch on.
	Outcome string       `json:"outcome"`
	Status  int          `json:"status"`
	Message string       `json:"message"`
	Owner   string       `json:"owner,omitempty"`
	Pause   float64      `json:"pause_ms,omitempty"`
	Nodes   []nodeReport `json:"nodes,omitempty"`
}

// nodeReport is what one node contributed to a failure.
type nodeReport struct {
	Node  string `json:"node"`
	Error string `json:"error,omitempty"`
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

func describeError(err error, status int) errorReport {
	r := errorReport{Outcome: outcome(err, status), Status: status, Message: shorten(message(err), status)}
	var failed *redlock.QuorumError
	if errors.As(err, &failed) {
		r.Owner, r.Pause = failed.Owner, milliseconds(failed.Pause)
		for i := range failed.Nodes {
			n := nodeReport{Node: failed.Nodes[i].Addr}
			if cause := failed.Nodes[i].Err; cause != nil {
				n.Error = cause.Error()
			}
			r.Nodes = append(r.Nodes, n)
		}
	}
	return r
}

// writeJSON writes one value on a line.
func writeJSON(w io.Writer, value any) error {
	text, err := json.Marshal(value)
	if err == nil {
		_, err = fmt.Fprintln(w, harmlessJSON(text))
	}
	return err
}

// harmlessJSON escapes the unprintable characters in compact JSON, which a terminal might obey.
func harmlessJSON(text []byte) string {
	var escaped []byte
	for _, r := range string(text) {
		if strconv.IsPrint(r) {
			escaped = utf8.AppendRune(escaped, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			escaped = fmt.Appendf(escaped, `\u%04x`, unit)
		}
	}
	return string(escaped)
}

// nameReport is the name of a lock. Names are bytes, and JSON is text: each byte
// that is none becomes the same U+FFFD. Then Bytes tells which lock it is.
type nameReport struct {
	Name  string `json:"name"`
	Bytes []byte `json:"name_base64,omitempty"`
}

func describeName(name string) nameReport {
	if utf8.ValidString(name) {
		return nameReport{Name: name}
	}
	return nameReport{name, []byte(name)}
}

// milliseconds is a duration in JSON.
func milliseconds(d time.Duration) float64 {
	return float64(d.Microseconds()) / 1000
}
