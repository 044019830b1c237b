package settings

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/redquorum/go-redlock/internal/base/secret"
)

// IsBareNumber reports whether a duration lacks its unit.
func IsBareNumber(text string) bool { return regexp.MustCompile(`^\d*\.?\d+$`).MatchString(text) }

// ParseDuration extends [time.ParseDuration] by surrounding white space, and by a leading number of
// days, of 24 hours each.
func ParseDuration(text string) (time.Duration, error) {
	text = strings.TrimSpace(text)
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}

	malformed := errors.New("want a duration such as 30s or 1h30m; the units are ms, s, m, h and d")
	if text == "" { // Most settings are missing, and must not cost a regular expression.
		return 0, malformed
	}
	if IsBareNumber(text) {
		return 0, fmt.Errorf("missing unit: write %.20ss for seconds, or %.20sms for milliseconds", text, text)
	}

	parts := regexp.MustCompile(`^(\d*\.?\d+)d(\d.*)?$`).FindStringSubmatch(text)
	if parts == nil {
		return 0, malformed
	}
	asHours, errDays := time.ParseDuration(parts[1] + "h")
	remainder, err := time.ParseDuration("0s" + parts[2])
	if errDays != nil || err != nil || asHours > (math.MaxInt64-remainder)/24 {
		return 0, malformed
	}
	return 24*asHours + remainder, nil
}

// TrimStray removes white space, quotes and invisible characters from both ends of text.
func TrimStray(text string) string {
	return strings.TrimFunc(text, func(r rune) bool {
		return unicode.In(r, unicode.White_Space, unicode.Quotation_Mark, unicode.Cc, unicode.Cf)
	})
}

// LooksUnexpanded reports whether text has a variable or a command that nothing has replaced, as in
// a crontab's variables or a container's arguments.
func LooksUnexpanded(text string) bool {
	return strings.ContainsAny(text, "$`%{") && regexp.MustCompile(strings.Join([]string{
		`\$[{(]\w`,       // ${app} and $(app)
		`\B\$[A-Za-z_]`,  // $app, but not Report$Daily
		`\$[A-Z_]{2,}\b`, // report$APP
		"`",              // `app`
		`\B%[A-Z_]{3,}%`, // %APP%, but not the escapes of a URL
		`\{\{.+\}\}`,     // {{ .App }}, but not a cluster's {tag}
	}, "|")).MatchString(text)
}

// ExceedsAPrefix reports whether a value has the signs of a comment or of another assignment, which
// crontabs and environment files keep as part of it. A prefix such as "team#1:" has none.
func ExceedsAPrefix(value string) bool {
	return regexp.MustCompile(`\s|\W#|^=`).MatchString(value) || value != secret.WithoutAssignment(value)
}
