package scripts_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
)

func FuzzPermitReplies(f *testing.F) {
	f.Add(int64(-2), int64(-1), int64(0), uint8(3))
	f.Add(int64(1), int64(2), int64(3), uint8(3))
	f.Fuzz(func(t *testing.T, a, b, c int64, n uint8) {
		reply := []any{a, b, c, []byte("x")}[n/5%2:][:n%4]
		if all, err := scripts.ParseSurvey(reply, 3); err == nil {
			for i, left := range all {
				require.Equal(t, reply[i] != int64(-2), left > 0)
			}
		}
		if o, err := scripts.ParseOffered(reply); err == nil {
			require.Equal(t, []any{int64(o.Woken), o.Coming.Milliseconds()}, reply[:2])
			require.Len(t, o.Own, len(reply)-2)
			require.GreaterOrEqual(t, min(o.Woken, int(o.Coming)), 0)
		}
	})
}
