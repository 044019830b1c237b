package main

import (
	"strings"

	"github.com/redquorum/go-redlock/internal/base/errtext"
)

// maxAnswer is how many bytes the answer to a question may have.
const maxAnswer = 1024

// The limits of an error message, in bytes. One about the nodes has a cause for each of them.
const (
	maxUsageMessage = 800
	maxMessage      = 4000
)

// shorten bounds the message of an error that ends the program with a status. The flag parser and
// the system repeat input of any length, so this is done once for all errors.
func shorten(text string, status int) string {
	words := strings.Split(text, " ")
	for i, word := range words {
		words[i] = errtext.Elide(word, errtext.MaxWord)
	}

	limit := maxMessage
	if status == exitUsage || status == exitRunUsage {
		limit = maxUsageMessage
	}
	return errtext.Elide(strings.Join(words, " "), limit)
}
