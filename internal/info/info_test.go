package info

import (
	"maps"
	"strings"
	"testing"
)

const reply = "# Server: one\r\nuptime:12\r\nhost:::1\n\r\nnoise\r\n:x\r\nhuge:99999999999999999999"

func TestOnlyNamedValuesAreFields(t *testing.T) {
	got := Parse(reply)
	if want := (Fields{"uptime": "12", "host": "::1", "huge": "99999999999999999999"}); !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for name, want := range map[string]int64{"uptime": 12, "host": 0, "huge": 0, "missing": 0} {
		if n, ok := got.Int(name); n != want || ok != (want != 0) {
			t.Errorf("Int(%q) = %d, %t", name, n, ok)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(reply)
	f.Fuzz(func(t *testing.T, text string) {
		for name, value := range Parse(text) {
			line := name + ":" + value
			if !strings.Contains(text, line) || !maps.Equal(Parse(line), Fields{name: value}) {
				t.Errorf("%q is not a line of %q", line, text)
			}
		}
	})
}
