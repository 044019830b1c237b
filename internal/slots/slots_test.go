package slots_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/slots"
)

func TestSlotsAreThoseOfRedis(t *testing.T) {
	for key, slot := range map[string]int{"123456789": 0x31C3, "foo": 12182, "a{foo}{b}": 12182, "": 0} {
		require.Equal(t, slot, slots.Of(key), key)
	}
	require.NotEqual(t, slots.Of("foo"), slots.Of("{}{foo}"), "an empty tag ends the search")
}

func TestEverySlotHasATagThatNeverChanges(t *testing.T) {
	for slot := range slots.Count {
		require.Equal(t, slot, slots.Of("key"+slots.Tag(slot)))
	}
	require.Equal(t, "{3560}", slots.Tag(0))
}

func TestARedirectNamesAnEndpoint(t *testing.T) {
	for text, want := range map[string]string{"MOVED 1 Host:7": "host:7", "ASK 1 ::1:7": "[::1]:7", "MOVED 1 :7": "from:7"} {
		to, ok := slots.ParseRedirect(text, "from:1")
		require.True(t, ok)
		require.Equal(t, want, to)
	}
}

func FuzzParseRedirect(f *testing.F) {
	for _, text := range []string{"MOVED 1 a:1", "ASK 1 ?:1", "MOVED", "TRYAGAIN x"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if to, ok := slots.ParseRedirect(text, "from:1"); ok {
			require.Regexp(t, `(?s)^.*:[1-9]\d*$`, to)
		}
	})
}

func FuzzParseMap(f *testing.F) {
	f.Add(int64(0), int64(16383), []byte("host"), int64(1), uint8(3), uint8(3))
	f.Add(int64(5), int64(16384), []byte(""), int64(0), uint8(4), uint8(1))
	f.Fuzz(func(t *testing.T, first, last int64, host []byte, port int64, outer, inner uint8) {
		member := []any{host, port, host}[:inner%4]
		m, _ := slots.ParseMap([]any{[]any{first, last, member, host}[:outer%5]}, "from:1")
		for _, r := range m.Ranges {
			require.True(t, 0 <= r.First && r.First <= r.Last && r.Last < slots.Count)
			require.NotEmpty(t, r.Members[0].Endpoint)
		}
	})
}
