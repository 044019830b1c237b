package lookup

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func addresses(list string) (ips []net.IPAddr) {
	for text := range strings.FieldsSeq(list) {
		ips = append(ips, net.IPAddr{IP: net.ParseIP(text)})
	}
	return ips
}

func TestTheFamiliesOfAddressesTakeTurns(t *testing.T) {
	for _, test := range []struct{ network, resolved, want string }{
		{"tcp", "::1 ::2 ::3 10.0.0.1 10.0.0.2", "::1 10.0.0.1 ::2 10.0.0.2 ::3"},
		{"tcp", "10.0.0.1 ::1 ::2 ::3", "10.0.0.1 ::1 ::2 ::3"},
		{"tcp4", "::1 10.0.0.1 10.0.0.2", "10.0.0.1 10.0.0.2"},
		{"tcp6", "10.0.0.1", ""},
	} {
		require.Equal(t, addresses(test.want), inOrder(test.network, addresses(test.resolved)), test)
	}
}

func TestEachAddressIsFirstInItsTurnHoweverTheyAreShuffled(t *testing.T) {
	require.Equal(t, addresses("10.0.0.1 10.0.0.2 10.0.0.3"), rotated(addresses("10.0.0.3 10.0.0.1 10.0.0.2"), 0))
	require.Equal(t, addresses("10.0.0.2 10.0.0.3 10.0.0.1"), rotated(addresses("10.0.0.2 10.0.0.1 10.0.0.3"), 1))
	require.Equal(t, addresses("10.0.0.3 10.0.0.1 10.0.0.2"), rotated(addresses("10.0.0.1 10.0.0.2 10.0.0.3"), 5))
}

func TestASilentAddressCostsOneHeadStartAndARefusedOneNothing(t *testing.T) {
	const silent, refused, unreachable, slow, prompt = "::1 ", "::2 ", "::3 ", "::4 ", "::5 "
	errRefused := errors.New("refused")
	dial := func(ctx context.Context, ip net.IPAddr) (net.Conn, error) {
		switch ip.String() + " " {
		case silent:
			<-ctx.Done()
			return nil, ctx.Err()
		case refused:
			return nil, errRefused
		case unreachable:
			return nil, errors.New("unreachable")
		case slow:
			time.Sleep(time.Second)
		}
		return new(net.TCPConn), nil
	}
	for _, test := range []struct {
		ips  string
		took time.Duration
		want error
	}{
		{silent + prompt, headStart, nil},
		{refused + prompt, 0, nil},
		{slow + refused + silent, time.Second, nil},
		{refused + unreachable, 0, errRefused},
		{silent + refused, time.Minute, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			_, err := race(ctx, addresses(test.ips), dial)
			require.ErrorIs(t, err, test.want, test.ips)
			require.Equal(t, test.took, time.Since(began), test.ips)
		})
	}
}
