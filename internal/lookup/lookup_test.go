package lookup_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/lookup"
	"github.com/redquorum/go-redlock/internal/testkit/nameserver"
	"github.com/redquorum/go-redlock/redlock"
)

func TestALockerDoesNotJoinALookupThatHangs(t *testing.T) {
	nameserver.Stuck(t)
	for _, format := range []string{"%s", "redis+cluster://%s", "redis+sentinel://%s/main"} {
		addr, reached := nameserver.Listen(t)
		l, err := redlock.New([]string{fmt.Sprintf(format, addr)})
		require.NoError(t, err)
		_, err = l.Acquire(reached, "job")
		require.NoError(t, l.Close())
		require.ErrorIs(t, err, context.Canceled, format)
	}
}

func TestTheWatchOnANameDoesNotJoinALookupThatHangs(t *testing.T) {
	nameserver.Stuck(t)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	ips, err := lookup.NetIP(ctx, "ip", nameserver.Host)
	require.NoError(t, err)
	require.Equal(t, "127.0.0.1", ips[0].Unmap().String())
}
