package token_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/token"
)

func FuzzDate(f *testing.F) {
	for _, owner := range []string{"", "web1:7", "1234", "a~redlock:5", "~redlock:", strings.Repeat("o", 106), strings.Repeat("o", 107)} {
		f.Add(owner, uint32(0))
	}
	f.Fuzz(func(t *testing.T, owner string, ms uint32) {
		require.True(t, strings.HasPrefix(owner, token.WithoutDate(owner)))
		if token.CheckOwner(owner) != nil {
			return
		}

		due := time.UnixMilli(1_800_000_000_000 + int64(ms))
		label := token.WithDate(owner, due)
		if len(owner) > 106 {
			require.Equal(t, owner, label)
			return
		}

		run := token.New(label, 3)
		got, known := token.DateOf(run)
		require.True(t, known && got.Equal(due) && token.IsOurs(run))
		require.Equal(t, owner, token.Owner(run))
	})
}

func TestALabelOfDigitsIsNoDate(t *testing.T) {
	require.Equal(t, "1234", token.Owner(token.New("1234", 3)))
}
