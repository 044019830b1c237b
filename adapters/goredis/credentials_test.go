package goredis_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/goredis"
	"github.com/redquorum/go-redlock/pool"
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

// streamingNode returns the node of a client with the provider. The client never connects. Its
// address is no name, because newer versions of go-redis would resolve that inside the bubble.
func streamingNode(t *testing.T, provider auth.StreamingCredentialsProvider) pool.Config {
	t.Helper()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1", StreamingCredentialsProvider: provider})
	defer client.Close()
	node, err := goredis.Node(client, 1)
	require.NoError(t, err)
	return node
}

// unreachable is a provider that waits for a token until its context ends.
type unreachable struct{ renewing }

func (unreachable) SubscribeWithContext(ctx context.Context, _ auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
	<-ctx.Done()
	return nil, nil, ctx.Err()
}

func TestAProviderThatTakesAContextGetsOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _, err := streamingNode(t, unreachable{}).Credentials(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

// slowAtFirst is a provider whose first subscription takes an hour.
type slowAtFirst struct {
	calls atomic.Int32
	ended chan string // gets the password of each subscription that ends
}

func (p *slowAtFirst) Subscribe(auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
	password := "new"
	if p.calls.Add(1) == 1 {
		password = "old"
		time.Sleep(time.Hour)
	}
	return auth.NewBasicCredentials("app", password), func() error {
		p.ended <- password
		return nil
	}, nil
}

func TestASubscriptionThatHangsNeitherHoldsUpNorReplacesTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &slowAtFirst{ended: make(chan string, 2)}
		node, began := streamingNode(t, p), time.Now()
		go func() { _, _, _ = node.Credentials(t.Context()) }()
		synctest.Wait()
		_, password, err := node.Credentials(t.Context())
		require.NoError(t, err)
		require.Equal(t, "new", password)
		require.Zero(t, time.Since(began))

		require.Equal(t, "old", <-p.ended)
		_, password = node.NextCredentials(t.Context(), "", "")
		require.Equal(t, "new", password)
	})
}
