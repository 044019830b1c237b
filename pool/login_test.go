package pool_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/guide"
	"github.com/redquorum/go-redlock/pool"
)

func TestAMemberSendsARenewedPasswordInTheFormThatItsServerTakes(t *testing.T) {
	t.Parallel()
	for _, words := range []int{2, 3} {
		synctest.Test(t, func(t *testing.T) {
			var issued, accepted atomic.Value
			issued.Store("old")
			f := serve(t, &fake{handle: func(n int, _ net.Conn, args []string) string {
				if args[0] == "AUTH" && len(args) != words {
					return "-ERR wrong number of arguments\r\n"
				} else if args[0] == "AUTH" && n == 1 {
					accepted.Store(args[words-1])
				}
				return ":1\r\n"
			}})
			seed := f.rig(t, withCredentials(func(context.Context) (string, string, error) { return "", issued.Load().(string), nil }))
			member, err := seed.Member("fake:6380", nil)
			require.NoError(t, err)
			defer member.Close()
			r := &rig{Pool: member, clock: seed.clock}
			for range 50 {
				r.mustCall(t, renew())
				issued.Store("new")
				time.Sleep(5 * time.Second)
			}
			require.Equal(t, "new", accepted.Load())
		})
	}
}

func TestAnEmptyPasswordIsSentOnlyForAUserAndOnRequest(t *testing.T) {
	t.Parallel()
	provider := func(context.Context) (string, string, error) { return "app", "", nil }
	for name, c := range map[string]struct {
		access guide.Access
		first  []string
	}{
		"requested":       {guide.Access{User: "app", AuthEmptyPassword: true}, []string{"AUTH", "app", ""}},
		"from a provider": {guide.Access{Credentials: provider, AuthEmptyPassword: true}, []string{"AUTH", "app", ""}},
		"not requested":   {guide.Access{User: "app"}, []string{"PING"}},
		"without a user":  {guide.Access{AuthEmptyPassword: true}, []string{"PING"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			commands := make(chan []string, 2)
			f := serve(t, &fake{handle: func(_ int, _ net.Conn, args []string) string {
				commands <- args
				return "+OK\r\n"
			}})
			c.access.Dial = f.dial
			r := f.rig(t, func(config *pool.Config) { guide.Of(config).Access = func(string) guide.Access { return c.access } })
			_, err := r.Ask(t.Context(), "PING")
			require.NoError(t, err)
			require.Equal(t, c.first, <-commands, name)
		})
	}
}
