package token

import (
	"strconv"
	"strings"
	"time"
)

// The label of a scheduled job ends with when its run was due, because renewals hide the age of its key.

// dateMark precedes that time, in milliseconds since 1970.
const dateMark = "~redlock:"

// WithDate returns the label of a run that was due at some time. A label without room for that stays as it is.
func WithDate(owner string, due time.Time) string {
	dated := owner + dateMark + strconv.FormatInt(due.UnixMilli(), 10)
	if len(dated) > maxOwner {
		return owner
	}
	return dated
}

// WithoutDate returns a label as its owner has given it.
func WithoutDate(label string) string {
	owner, _, _ := cutDate(label)
	return owner
}

// DateOf returns when the run with a token was due, if the token tells.
func DateOf(token string) (due time.Time, known bool) {
	_, due, known = cutDate(token)
	return due, known
}

func cutDate(text string) (before string, due time.Time, found bool) {
	before, digits, _ := strings.CutLast(text, dateMark) // Without the mark, there are no digits.
	ms, err := strconv.ParseUint(digits, 10, 48)
	if err != nil {
		return text, time.Time{}, false
	}
	return before, time.UnixMilli(int64(ms)), true
}
