package slots

import (
	"strconv"
	"strings"
)

// Reason is why a cluster has not executed a command.
type Reason uint8

// The reasons.
const (
	Moved    Reason = iota + 1 // the slot belongs to another server
	Ask                        // the slot is moving, and the keys are on its next server or nowhere
	TryAgain                   // the slot is moving, and not all keys are on one server
	Down                       // the slot has no server for now
)

// RetryError is a refusal after which a command may succeed later, or on another server.
type RetryError struct {
	Reason Reason
	To     string // the endpoint, of Moved and Ask

	text string
}

func (e *RetryError) Error() string { return e.text }

// ParseRetry reads an error reply of the server at the endpoint from. It returns nil for any other text.
func ParseRetry(text, from string) *RetryError {
	code, rest, _ := strings.Cut(text, " ")
	e := &RetryError{text: text}
	switch code {
	case "MOVED":
		e.Reason = Moved
	case "ASK":
		e.Reason = Ask
	case "TRYAGAIN":
		e.Reason = TryAgain
		return e
	case "CLUSTERDOWN":
		e.Reason = Down
		return e
	default:
		return nil
	}
	_, to, _ := strings.Cut(rest, " ")
	colon := strings.LastIndexByte(to, ':') // an IPv6 host has no brackets here
	port, _ := strconv.ParseInt(to[colon+1:], 10, 32)
	var ok bool
	if e.To, ok = endpoint(to[:max(colon, 0)], port, from); !ok {
		return nil
	}
	return e
}
