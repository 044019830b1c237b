// Package errtext words errors for people, on one line.
package errtext

import (
	"fmt"
	"strings"

	"github.com/hashicorp/go-multierror"
)

// Of returns the text of an error without the name of the library, for use inside another text.
func Of(err error) string { return strings.TrimPrefix(err.Error(), "redlock: ") }

// Wrap returns an error that wraps outcome, but has only the formatted text.
func Wrap(outcome error, format string, args ...any) error {
	return &wordedError{outcome, "redlock: " + OneLine(fmt.Sprintf(format, args...))}
}

type wordedError struct {
	outcome error
	text    string
}

func (e *wordedError) Error() string { return e.text }
func (e *wordedError) Unwrap() error { return e.outcome }

// Join returns errors as one whose text fits on one line, or nil if there are none.
func Join(errs []error) error {
	all := multierror.Error{Errors: errs, ErrorFormat: func(errs []error) string {
		texts := make([]string, len(errs))
		for i, err := range errs {
			texts[i] = Of(err)
		}
		return strings.Join(texts, "; ")
	}}
	return all.ErrorOrNil()
}

// OneLine replaces line breaks with spaces.
func OneLine(s string) string {
	return strings.Join(strings.FieldsFunc(s, func(r rune) bool { return r == '\n' || r == '\r' }), " ")
}

// MaxWord is how many bytes of one word of the input a message repeats.
const MaxWord = 300

// Elide cuts text to at most limit bytes. It keeps both ends, where the subject and the cause are.
func Elide(text string, limit int) string {
	const gap = "…"
	if len(text) <= limit {
		return text
	}
	half := (limit - len(gap)) / 2
	return strings.ToValidUTF8(text[:half]+gap+text[len(text)-half:], "")
}
