package address

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

var (
	errNoScheme = errors.New("has an @ but no scheme: write redis://:PASSWORD@host:port, and a comma in the password as %2C")

	errVerification = errors.New("a URL cannot configure TLS verification: remove that part, and use WithTLSConfig, or the command's --tls-ca and related flags")

	// setting matches an option in a connection string of StackExchange.Redis, which Azure shows.
	setting = regexp.MustCompile(`(^|[,;])\w+=`)
	// comment matches a # that begins no fragment of a URL.
	comment = regexp.MustCompile(`(^|\s)#|#$`)
	// variable matches the beginning of a placeholder, since a list is split at the spaces within one.
	variable = regexp.MustCompile("\\B\\$|\\$[{(A-Z]|\\{\\{|^[%`]")
)

// repeatableEndpoint captures a host and port in a place where no password can be. It is compiled only
// for an error, because that would delay the start of every program by a millisecond.
const repeatableEndpoint = `^(?:[\w+-]+://(?:[^?#]*@)?)?([\w.-]{1,255}:\d{1,5})(?:[/?#:,;][^@]*)?$`

// addressError returns the error for an address that the parser refused. Malformed text can have a
// secret anywhere, so the error consists of fixed text and at most a host and port.
func addressError(s string, parseErr error) error {
	if errors.Is(parseErr, errLongText) { // Searching such a text for mistakes would take long.
		return fmt.Errorf("address: %w", parseErr)
	}
	if m := regexp.MustCompile(repeatableEndpoint).FindStringSubmatch(s); m != nil {
		return fmt.Errorf("address of %s: %w", m[1], likelyCause(s, parseErr))
	}
	return fmt.Errorf("address: %w", likelyCause(s, parseErr))
}

// likelyCause recognises common mistakes, of which the parser sees only a consequence.
func likelyCause(s string, parseErr error) error {
	scheme, rest, isURL := strings.Cut(s, "://")

	// An @ in the Sentinels' password does not end the user info, and a quote there is no mistake.
	front, _, _ := strings.Cut(s, passwordParameter)
	at := strings.LastIndexByte(front, '@')
	_, userInfo, _ := strings.Cut(front[:at+1], "://")
	public, _, _ := strings.Cut(front[at+1:], "=") // A password or a parameter may have any character.

	// The path of a socket may have an @ too.
	isSocketPath := strings.EqualFold(scheme, "unix") && (strings.HasPrefix(rest, "/") || !strings.Contains(userInfo, ":"))

	switch {
	case strings.HasPrefix(s, `["`), strings.HasPrefix(s, "['"):
		return errors.New("write a list with commas, without brackets and quotes")
	case strings.Trim(front, `"'“”‘’`) != front:
		return errors.New("remove the quotes")
	case strings.ContainsAny(s, "\r\n"):
		return errors.New("contains a line break, perhaps at the end of the password")
	case comment.MatchString(public), !isURL && strings.Contains(public, "#"):
		return errors.New("seems to include a comment, which needs its own line")
	case variable.MatchString(public), strings.Contains(rest, "?db=$"):
		return errors.New("seems to include a variable that nothing has expanded")
	case !isURL:
		return causeWithoutScheme(s, parseErr)
	case strings.Contains(scheme, "sentinel") && !sentinelURL.MatchString(s), strings.Contains(rest, "master_name="):
		return errSentinelForm
	case strings.Contains(rest, "ssl_cert_reqs="), strings.HasSuffix(rest, "#insecure"):
		return errVerification
	case !isSocketPath && strings.ContainsAny(userInfo, "/?#"):
		return errors.New("in a password, write / as %2F, ? as %3F and # as %23")
	}
	return parseErr
}

func causeWithoutScheme(s string, parseErr error) error {
	switch {
	case s == "redis-cli", s == "valkey-cli":
		return errors.New("a command line is not an address: write redis://:PASSWORD@host:port")
	case setting.MatchString(s):
		return errors.New("a connection string is not supported: write rediss://:PASSWORD@host:port, or redis:// without TLS")
	case strings.HasPrefix(s, "/"), strings.HasPrefix(s, "unix:/"):
		return errors.New("write a socket as unix:///path")
	case strings.Contains(s, "@"):
		return errNoScheme
	case !strings.Contains(s, ":"):
		return errors.New("the port is missing: want host:port")
	case strings.Contains(s, "/"):
		return errors.New("a database needs a URL: write redis://host:port/database")
	case strings.Count(s, ":") > 1 && !strings.HasPrefix(s, "["):
		return errors.New("too many colons: put an IPv6 host in brackets, and write a password as redis://:PASSWORD@host:port")
	}
	return parseErr
}
