package main

import (
	"strconv"
	"strings"
	"unicode"
)

// Other clients choose the names and labels that the command shows. These must neither steer the
// terminal, nor make a shell do anything when somebody pastes them.

// plain returns a word that bash reads as the text, with as little quoting as that takes.
func plain(text string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_-.,/:@%+={}", r)
	}
	expands := strings.Contains(text, "{") && (strings.Contains(text, ",") || strings.Contains(text, ".."))
	switch quoted := strconv.Quote(text); {
	case text != "" && !strings.ContainsFunc(text, special) && !expands:
		return text
	case quoted == `"`+text+`"` && !strings.ContainsAny(text, "$`!"):
		return quoted
	}
	return shellWord(text)
}

// shellWord puts a text into single quotes, with escapes if it needs any. The result has no other
// single quote, so it stays one word even in a shell that does not know these escapes.
func shellWord(text string) string {
	quoted := strconv.Quote(text)
	escaped := strings.ReplaceAll(quoted[1:len(quoted)-1], "'", `\x27`)
	if escaped == text {
		return "'" + text + "'"
	}
	return "$'" + escaped + "'"
}
