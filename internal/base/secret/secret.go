// Package secret keeps passwords and tokens out of logs and errors.
package secret

import (
	"errors"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/gomodule/redigo/redis"
)

// Text is a password or a token. It is a function because nothing prints the inside of one:
// fmt ignores the methods of unexported fields, and other printers follow pointers. The zero
// value is an empty text.
type Text func() string

// New returns a secret text.
func New(text string) Text { return func() string { return text } }

// Reveal returns the text.
func (t Text) Reveal() string {
	if t == nil {
		return ""
	}
	return t()
}

// assignment matches the beginning of a second assignment, up to its equals sign.
var assignment = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(\s|REDLOCK_|(?i:password)|[;,]\w*(PASS|PWD|AUTH|TOKEN|SECRET|URL))[\w-]*\s*=`)
})

// WithoutAssignment returns a setting's value as it may be shown. Crontabs and environment files keep
// a second assignment on a line as part of the first value, as in "lock: REDLOCK_PASSWORD=sesame".
// Everything after its equals sign is left out. Without white space before it, only a name that suggests
// a secret counts, because "app=a,env=b:" is an ordinary key prefix.
func WithoutAssignment(value string) string {
	if !strings.Contains(value, "=") { // Most values must not cost a regular expression.
		return value
	}
	found := assignment().FindStringIndex(value)
	if found == nil {
		return value
	}
	return value[:found[1]] + "…"
}

// password matches the forms in which a slip brings a password into a name, a label or a key prefix.
var password = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(strings.Join([]string{
		`://[^/?#@\s]*:[^/?#@\s]+@`, // any URL with user:password@
		`(?i:\b(rediss?|valkeys?|unix)(\+\w+)?)://([^/\s]*|[^/\s]*:\d*[^\d/\s]\S*)@`, // ours, where a lone word is the password
		`(^|\s)(default)?:[^@\s]+@[\w.-]+:\d`,                                        // ours without its scheme
		`:[^@\s]+@(tcp|unix)\(`,                                                      // the data source of a MySQL driver
		`(^|[\s?&;,])-{0,2}(?i:(sentinel_)?passw(or)?d)=[^\s&]`,                      // a parameter or a flag
		`[?&;](?i:pwd)=[^\s&]`,                                                       // a connection string
		`\b([A-Z_]*PASSWORD|([A-Z]+_)*(PASS|PASSWD|PWD|AUTH|SECRET))=\S`,             // a variable
	}, "|"))
})

// HasPassword reports whether text has a URL with a password, or assigns one. A bare password looks like any word.
func HasPassword(text string) bool {
	if !mayHavePassword(text) {
		return false
	}

	// The tag and digest of an image, as in docker://alpine:3@sha256:…, look like a login.
	return password().MatchString(strings.ReplaceAll(text, "@sha256:", "/"))
}

// MayBeIn reports whether a setting's value has a password, or a second assignment, which may be of any secret.
func MayBeIn(value string) bool { return HasPassword(value) || WithoutAssignment(value) != value }

// Shown returns text that others have stored, unless it includes a password.
func Shown(text string) string {
	if HasPassword(text) {
		return "(not shown)"
	}
	return text
}

// mayHavePassword spares most names the regular expression, also those with an email address or a query.
func mayHavePassword(text string) bool {
	if _, after, found := strings.Cut(text, "@"); found && (strings.Contains(text, "://") || strings.ContainsAny(after, ":(")) {
		return true
	}
	if !strings.Contains(text, "=") {
		return false
	}

	lower := strings.ToLower(text)
	return slices.ContainsFunc([]string{"pass", "pwd=", "auth=", "secret="}, func(word string) bool { return strings.Contains(lower, word) })
}

// Cleaned returns the error of a node, or of dialling it, without secrets.
//
// A server repeats the arguments of an unknown command: "ERR unknown command 'AUTH', with
// args beginning with: 'the password'". Only the name of the command is kept. Errors about a URL
// repeat it, and those about a socket repeat its path.
func Cleaned(err error) error {
	if err == nil {
		return nil // the usual case, and errors.As would allocate
	}

	const unknown = "unknown command "
	text := err.Error()
	var (
		reply   redis.Error
		parsing *url.Error
	)
	if errors.As(err, &reply) { // go-redis has another type
		text = string(reply)
	}

	before, after, found := strings.Cut(text, unknown)
	switch {
	case found:
		name, _, _ := strings.Cut(after, " ")
		return redis.Error(before + unknown + strings.TrimRight(name, ","))
	case errors.As(err, &parsing) && parsing.Op == "parse", strings.Contains(text, "invalid redis URL"):
		return errors.New("address is not a URL")
	}
	return withoutAssignmentInPath(err)
}

func withoutAssignmentInPath(err error) error {
	failed, ok := errors.AsType[*net.OpError](err)
	if !ok {
		return err
	}
	socket, ok := failed.Addr.(*net.UnixAddr)
	if !ok || WithoutAssignment(socket.String()) == socket.String() {
		return err
	}

	cleaned := *failed
	cleaned.Addr = &net.UnixAddr{Net: socket.Net, Name: WithoutAssignment(socket.Name)}
	return &cleaned
}
