package scripts_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/anyreply"
)

func inspect(name string) func(keys) *scripts.Call {
	return func(k keys) *scripts.Call { return scripts.Inspect(k(name)[0]) }
}

func TestInspect(t *testing.T) {
	held := func(value string, ttl time.Duration) scripts.Inspected {
		return scripts.Inspected{Held: true, Value: value, TTL: ttl}
	}
	const wrongType = "WRONGTYPE Operation against a key holding the wrong kind of value"
	long := strings.Repeat("x", 257)
	play(t, []scene{
		{
			name: "says that a key is free",
			call: inspect("a"),
			want: scripts.Inspected{},
		},
		{
			name:  "says who holds a key, and for how long",
			given: state{"a": mine + " for 1h0m0s"},
			call:  inspect("a"),
			want:  held(mine, hour),
		},
		{
			name:  "says that a key never ends",
			given: state{"a": "other for ever"},
			call:  inspect("a"),
			want:  held("other", scripts.Forever),
		},
		{
			name:  "takes an empty value for a holder",
			given: state{"a": " for 1h0m0s"},
			call:  inspect("a"),
			want:  held("", hour),
		},
		{
			name:  "reports a key of the wrong type",
			given: state{"a": alist, "b": mine + " for 1h0m0s"},
			call:  inspect("a"),
			want:  scripts.Inspected{Err: errors.New(wrongType)},
		},
		{
			name:  "does not send what is too long for a token",
			given: state{"a": long + " for 1h0m0s"},
			call:  inspect("a"),
			want:  scripts.Inspected{Err: errors.New("WRONGTYPE a value of more than 256 bytes is no token")},
		},
	})
}

func TestInspectReadsTheFencingCounter(t *testing.T) {
	onNodes(t, func(n *node) {
		for counter, want := range map[string]int64{
			"17":                                17,
			fmt.Sprint(limit - 1):               limit - 1,
			fmt.Sprint(limit):                   0, // no node of ours has given that
			"nan":                               0,
			"":                                  0,
			"1e3":                               0,
			strings.Repeat("9", 400):            0,
			"-1":                                0,
			"12345678901234567890123456789012 ": 0,
		} {
			n := n.forTest(n.t)
			key := n.keys("a")[0]
			n.do("SET", "redlock:fence:"+key, counter)
			reply, err := n.eval(n.conn, scripts.Inspect(key))
			n.do("DEL", "redlock:fence:"+key)
			require.NoError(n.t, err)
			got, err := scripts.ParseInspect(reply)
			require.NoError(n.t, err)
			assert.Equal(n.t, scripts.Inspected{Fence: want}, got, "counter %q", counter)
		}
	})
}

func TestAReadersScoreMayBeAStringOrAnInteger(t *testing.T) {
	for server, score := range map[string]any{"Redis": []byte("1500"), "Dragonfly": int64(1500)} {
		readers, err := scripts.ParseReaders([]any{int64(1), int64(0), int64(500), []any{[]byte("token"), score}})
		require.NoError(t, err, server)
		assert.Equal(t, scripts.Readers{Count: 1, TTLs: map[string]time.Duration{"token": time.Second}}, readers, server)
	}
}

func FuzzParseInspect(f *testing.F) {
	anyreply.Seed(f)
	f.Add([]byte("\x06\x04\x03\x01a\x01\x05\x01\x00\x01\x02"), uint8(1)) // a legal one
	f.Add([]byte("\x06\x04\x03\x01a\x01\xfe\x01\x07\x01\x00"), uint8(1)) // free
	f.Fuzz(func(t *testing.T, data []byte, _ uint8) {
		reply := anyreply.Of(data, 2)
		one, err := scripts.ParseInspect(reply)
		if err != nil {
			require.Zero(t, one)
			requireRefused(t, err, "inspect")
			return
		}
		elements := reply.([]any)
		require.GreaterOrEqual(t, one.TTL, time.Duration(0))
		require.True(t, one.Fence >= 0 && one.Fence < limit)
		require.False(t, one.Held && one.Err != nil)

		left := int64(one.TTL / time.Millisecond)
		switch {
		case one.Err != nil:
			left = -3
		case !one.Held:
			left = -2
		case one.TTL == scripts.Forever:
			left = -1
		}
		elements[1] = asRead(elements[1])
		require.Equal(t, []any{left, one.Fence, int64(one.Waiters)}, elements[1:4], "something got lost on the way")
		if one.Held {
			require.Equal(t, elements[0], []byte(one.Value))
		} else {
			require.Empty(t, one.Value)
			require.Zero(t, one.TTL)
		}
	})
}

func FuzzParseSemaphore(f *testing.F) {
	anyreply.Seed(f)
	f.Fuzz(func(t *testing.T, data []byte, _ uint8) {
		reply := anyreply.Of(data, 2)
		waiters, err := scripts.ParseSemaphore(reply)
		if err != nil {
			require.Zero(t, waiters)
			requireRefused(t, err, "inspect")
			return
		}
		require.GreaterOrEqual(t, waiters, 0)
		require.Equal(t, reply, int64(waiters))
	})
}

func FuzzParseReaders(f *testing.F) {
	anyreply.Seed(f)
	f.Add([]byte("\x06\x04\x01\x01\x01\x00\x01\x02\x06\x02\x03\x01a\x03\x017"), uint8(0)) // a legal one
	f.Fuzz(func(t *testing.T, data []byte, _ uint8) {
		reply := anyreply.Of(data, 2)
		readers, err := scripts.ParseReaders(reply)
		if err != nil {
			require.Zero(t, readers)
			requireRefused(t, err, "inspect")
			return
		}
		require.GreaterOrEqual(t, readers.Count, 0)
		for token, ttl := range readers.TTLs {
			require.Contains(t, reply.([]any)[3], []byte(token))
			require.GreaterOrEqual(t, ttl, time.Duration(0))
		}
	})
}

func FuzzParseBury(f *testing.F) {
	anyreply.Seed(f)
	f.Fuzz(func(t *testing.T, data []byte, _ uint8) {
		found, left, err := scripts.ParseBury(anyreply.Of(data, 2))
		if err == nil {
			require.True(t, found >= scripts.NoTTL && found <= scripts.Buried && left >= 0)
		}
	})
}
