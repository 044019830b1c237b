package main

import (
	"strings"
)

// The limits of input are far above real use. The package comment states them.
const (
	maxPasswordFile = 1 << 20
	maxTLSFile      = 8 << 20 // a system's whole bundle of certificates has less than 1 MiB
	maxAnswer       = 1024    // bytes of the answer to a question
	maxName         = 1024    // bytes of a user or server name, as in an address
)

// checkNameFlags refuses names that are too long among the flags that the library does not check.
func checkNameFlags(c listFlags) error {
	for _, flag := range []string{flagUser, flagTLSServerName} {
		if len(c.value(flag)) > maxName {
			return usage("--%s: longer than %d bytes", c.name(flag), maxName)
		}
	}
	return nil
}

// The limits of an error message, in bytes. One about the nodes has a cause for each of them.
const (
	maxWord         = 300
	maxUsageMessage = 800
	maxMessage      = 4000
)

// shorten bounds the message of an error that ends the program with a status. The flag parser and
// the system repeat input of any length, so this is done once for all errors.
func shorten(text string, status int) string {
	words := strings.Split(text, " ")
	for i, word := range words {
		words[i] = elide(word, maxWord)
	}
	limit := maxMessage
	if status == exitUsage || status == exitRunUsage {
		limit = maxUsageMessage
	}
	return elide(strings.Join(words, " "), limit)
}

// elide cuts text to at most limit bytes. It keeps both ends, where the subject and the cause are.
func elide(text string, limit int) string {
	const gap = "…"
	if len(text) <= limit {
		return text
	}
	half := (limit - len(gap)) / 2
	return strings.ToValidUTF8(text[:half]+gap+text[len(text)-half:], "")
}
