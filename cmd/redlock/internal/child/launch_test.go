//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func FuzzALaunchArrivesAsItWasSent(f *testing.F) {
	f.Add("sh\x00\x00\xff\n", "A=\x00B=b")
	f.Fuzz(func(t *testing.T, args, env string) {
		if l, err := readLaunch(strings.NewReader(args)); err == nil {
			require.NotEmpty(t, l.args)
		}
		sent := launch{placement: sharedGroup, killAfter: time.Hour, path: "/bin/sh", args: strings.Split(args, "\x00")}
		sent.env = strings.Split(env, "\x00")
		var pipe bytes.Buffer
		require.NoError(t, sent.writeTo(&pipe))
		got, err := readLaunch(&pipe)
		require.NoError(t, err)
		require.Equal(t, sent, got)
	})
}
