package settings

import (
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/redquorum/go-redlock/internal/base/errtext"
	"github.com/redquorum/go-redlock/pool"
)

// These are the variables that "redlock run" gives to its command.
const (
	NameVariable         = VariablePrefix + "NAME"
	TokenVariable        = VariablePrefix + "TOKEN"
	FencingTokenVariable = VariablePrefix + "FENCING_TOKEN"
)

// An unknownVariable has our prefix, but is no setting.
type unknownVariable struct{ name, value string }

// unknownVariables returns those of the environment, except what "redlock run" or Kubernetes has set.
func unknownVariables() (unknown []unknownVariable) {
	known := []string{NameVariable, TokenVariable, FencingTokenVariable}
	for _, setting := range All() {
		known = append(known, Variable(setting))
	}

	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		if slices.Contains(known, name) || !strings.Contains(strings.ToUpper(name), "REDLOCK") {
			continue
		}

		// Environment files keep a byte order mark or a shell's keyword in the name. What follows the name may be a password.
		name = regexp.MustCompile(`(?i)^\W*(export\s+)?REDLOCK[_-][\w-]*\s*`).FindString(name)
		if name != "" && !isServiceLink(name, value) {
			unknown = append(unknown, unknownVariable{errtext.Elide(name, errtext.MaxWord), value})
		}
	}
	return unknown
}

// isServiceLink reports whether a variable has one of the forms in which Kubernetes announces a service.
func isServiceLink(name, value string) bool {
	return regexp.MustCompile(`_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$`).MatchString(name) ||
		strings.HasSuffix(name, "_PORT") && regexp.MustCompile(`^(tcp|udp|sctp)://`).MatchString(value)
}

func (s *Source) warnOfUnknownVariables(log *slog.Logger) {
	for _, v := range s.unknown {
		log.Warn("an unknown variable has no effect", "variable", v.name)
	}
}

// asksForTLS reports whether a variable seems meant to turn TLS on for the current or the previous list.
func (v unknownVariable) asksForTLS(previous bool) bool {
	words := strings.FieldsFunc(strings.ToUpper(v.name), func(r rune) bool { return r < 'A' || r > 'Z' })
	has := func(wanted ...string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return slices.Contains(wanted, word) })
	}

	value := strings.ToLower(TrimStray(v.value))
	isOff := slices.Contains([]string{"", "0", "f", "false", "n", "no", "off", "none", "disable", "disabled"}, value)
	isCertificate := has("CA", "CACERT", "CERT") && strings.ContainsAny(value, "/.")
	isAboutTLS := has("TLS", "MTLS", "USETLS", "SSL", "USESSL", "SSLMODE") || isCertificate || strings.HasPrefix(value, "rediss")
	return isAboutTLS && !isOff && !has("NO", "DISABLE", "DISABLED") && has("PREVIOUS") == previous
}

// checkPlaintext refuses a list that would send its password in the clear, although a variable asks for TLS. A
// program's own dialer may encrypt.
func (r listReader) checkPlaintext(l *List) error {
	i := slices.IndexFunc(r.unknown, func(v unknownVariable) bool { return v.asksForTLS(r.previous) })
	if i < 0 || l.Node.TLS != nil || l.Node.Dial != nil || !l.anyAddress(func(a pool.Address) bool { return a.Network == "tcp" && !a.TLS }) {
		return nil
	}
	return fmt.Errorf("%q is no setting, so the connections would not be encrypted; for TLS, begin the addresses with rediss://, "+
		"and otherwise remove that variable", r.unknown[i].name)
}
