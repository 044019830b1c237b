package settings

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/redquorum/go-redlock/internal/poolhooks"
)

// leftover returns what an environment file or a manifest has left in a value, or nil. Messages omit
// values, so the user could not see it there. It only explains a failure: a value that works is never
// cleaned, because all clients must read it alike.
func leftover(value string) error {
	value = strings.TrimSpace(value)
	switch {
	case strings.Contains(value, "#"):
		return errors.New("the value seems to include a comment, which needs its own line")
	case LooksUnexpanded(value):
		return errors.New("the value seems to include a variable that nothing has expanded")
	case value != strings.TrimFunc(value, func(r rune) bool { return unicode.Is(unicode.Quotation_Mark, r) }):
		return errors.New("remove the quotes, which have become part of the value")
	case value != TrimStray(value), strings.Contains(value, "\n"), strings.HasSuffix(value, `\n`):
		return errors.New("the value includes a line break or an invisible character")
	}
	return nil
}

// leftoverInNodes is [leftover] for the addresses. It skips passwords and parameters, which may have any
// character, and what else the parser of addresses understands.
func (r listReader) leftoverInNodes() error {
	lists := strings.Join(r.NodeLists(r.name(Nodes)), " ")
	return leftover(regexp.MustCompile(`:\S*@|=\S*|#insecure|[\n\x{feff}]`).ReplaceAllString(lists, " "))
}

// blame returns the hint for a setting with a leftover, or "" if it has none.
func (r listReader) blame(setting string, cause error) string {
	if cause == nil {
		return ""
	}
	return fmt.Sprintf("%s: %v", r.labelOf(setting), cause)
}

// hints returns what the list's settings can add to a failure to connect. Those that options have
// replaced in l get no hint.
func (r listReader) hints(l *List) poolhooks.Hints {
	h := poolhooks.Hints{Address: r.blame(Nodes, r.leftoverInNodes())}
	if l.Node.Credentials == nil {
		h.Login = cmp.Or(r.blame(User, leftover(r.value(User))), r.passwordHint(l))
	}
	if l.Node.TLS == nil {
		h.ServerCertificate = cmp.Or(r.blame(TLSServerName, leftover(r.value(TLSServerName))),
			fmt.Sprintf("see %s, %s and %s", r.labelOf(TLSCA), r.labelOf(TLSServerName), r.labelOf(TLSInsecure)))
		h.ClientCertificate = fmt.Sprintf("if the server wants a client certificate, see %s and %s", r.labelOf(TLSCert), r.labelOf(TLSKey))
	}
	return h
}

// passwordHint says where the password comes from. It does not depend on the password's characters, so
// that it gives nothing away.
func (r listReader) passwordHint(l *List) string {
	switch {
	case r.value(PasswordFile) != "":
		return "any spaces, quotes and comments in the file of " + r.labelOf(PasswordFile) + " are part of the password"
	case l.hasPassword() && r.value(Password) != "":
		return fmt.Sprintf("%s is ignored, because %s has a password, in which variables are not expanded; "+
			"a single word before the @ is a password, so give a user in %s", r.labelOf(Password), r.labelOf(Nodes), Variable(r.name(User)))
	case l.hasPassword():
		return "the password is that in " + r.labelOf(Nodes) + ", where variables are not expanded"
	}
	return "any spaces, line breaks, quotes, comments and unexpanded variables in " + r.labelOf(Password) + " are part of the password"
}
