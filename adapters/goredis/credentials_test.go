package goredis_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/goredis"
)

// renewing is a provider that renews its token after a minute.
type renewing struct{}

func (renewing) Subscribe(l auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
	time.AfterFunc(time.Minute, func() { l.OnNext(auth.NewBasicCredentials("app", "new")) })
	return auth.NewBasicCredentials("app", "old"), nil, nil
}

func TestARenewedTokenIsPassedOn(t *testing.T) {
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"unused:1"}, StreamingCredentialsProvider: renewing{}})
	defer client.Close()
	synctest.Test(t, func(t *testing.T) {
		node, err := goredis.Node(client, 1)
		require.NoError(t, err)
		user, password, err := node.Credentials(t.Context())
		require.NoError(t, err)
		_, password = node.NextCredentials(t.Context(), user, password)
		require.Equal(t, "new", password)
	})
}
