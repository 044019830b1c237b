// Package errtext keeps the text of errors on one line.
package errtext

import (
	"strings"

	"github.com/hashicorp/go-multierror"
)

// Join returns errors as one whose text fits on one line, or nil if there are none.
func Join(errs []error) error {
	all := multierror.Error{Errors: errs, ErrorFormat: func(errs []error) string {
		texts := make([]string, len(errs))
		for i, err := range errs {
			texts[i] = strings.TrimPrefix(err.Error(), "redlock: ")
		}
		return strings.Join(texts, "; ")
	}}
	return all.ErrorOrNil()
}

// OneLine replaces line breaks with spaces.
func OneLine(s string) string {
	return strings.Join(strings.FieldsFunc(s, func(r rune) bool { return r == '\n' || r == '\r' }), " ")
}
