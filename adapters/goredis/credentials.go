package goredis

import (
	"context"
	"sync"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"

	"github.com/redquorum/go-redlock/adapters/internal/compat"
	"github.com/redquorum/go-redlock/internal/poolhooks"
	"github.com/redquorum/go-redlock/pool"
)

// setCredentials gives node the client's provider, in the order in which go-redis looks for one.
func setCredentials(node *pool.Config, o *redis.Options, kept *subscriptions) {
	node.Hooks.Retain = kept.retain // A cluster may find a provider only on a later server.

	switch {
	case o.StreamingCredentialsProvider != nil:
		s := kept.add(o.StreamingCredentialsProvider)
		node.Credentials, node.NextCredentials = s.credentials, s.next
	case o.CredentialsProviderContext != nil:
		node.Credentials = o.CredentialsProviderContext
	case o.CredentialsProvider != nil:
		node.Credentials = func(context.Context) (user, password string, err error) {
			user, password = o.CredentialsProvider()
			return user, password, nil
		}
	}
}

// accessOf combines the dialer and the provider of node with the login of the client.
func accessOf(node *pool.Config, o *redis.Options) poolhooks.Access {
	return poolhooks.Access{
		Dial: node.Dial, Credentials: node.Credentials, NextCredentials: node.NextCredentials,
		User: o.Username, Password: compat.NewSecret(o.Password),
		AuthEmptyPassword: o.AuthEmptyPassword,
	}
}

// allowEmptyPassword makes node log in without a password if the client does, which no address can
// express. The dialer and the provider of node must be set.
func allowEmptyPassword(node *pool.Config, o *redis.Options) {
	if access := accessOf(node, o); access.AuthEmptyPassword {
		node.Hooks.Access = func(string) poolhooks.Access { return access }
	}
}

// subscriptions are those of one node: one for each server if a cluster client has its own NewClient,
// and otherwise just one. They end when the last pool of the node is closed.
type subscriptions struct {
	mu    sync.Mutex // guards what follows; the provider is not called under it
	pools int
	all   []*subscription
}

func (k *subscriptions) add(provider auth.StreamingCredentialsProvider) *subscription {
	s := &subscription{provider: provider, renewed: make(chan struct{})}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.all = append(k.all, s)
	return s
}

func (k *subscriptions) retain() (release func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.pools++
	return k.release
}

func (k *subscriptions) release() {
	var ends []auth.UnsubscribeFunc
	k.mu.Lock()
	k.pools--
	if k.pools == 0 {
		for _, s := range k.all {
			ends = append(ends, s.detach())
		}
	}
	k.mu.Unlock()

	for _, end := range ends {
		if end != nil {
			_ = end() // Nothing can be done about a failure.
		}
	}
}

// subscription lasts from one connection to the next: a provider without any stops to renew its credentials.
type subscription struct {
	provider auth.StreamingCredentialsProvider

	mu      sync.Mutex // guards what follows; the provider is not called under it
	begun   int        // counts the calls of Subscribe
	current int        // the number of the call whose subscription is kept
	end     auth.UnsubscribeFunc
	latest  auth.Credentials
	renewed chan struct{} // closed and replaced when the provider sends credentials
}

// subscribe calls the provider, with SubscribeWithContext if it has that method. The context bounds
// that call, and not the subscription.
func (s *subscription) subscribe(ctx context.Context) (auth.Credentials, auth.UnsubscribeFunc, error) {
	if provider, ok := s.provider.(auth.ContextStreamingCredentialsProvider); ok {
		return provider.SubscribeWithContext(ctx, &listener{s})
	}
	return s.provider.Subscribe(&listener{s})
}

// credentials subscribes anew. Calls may overlap, so that one that hangs does not hold up the next.
// The subscription that began last is kept, whichever call returns last.
func (s *subscription) credentials(ctx context.Context) (user, password string, err error) {
	s.mu.Lock()
	s.begun++
	number, before := s.begun, s.renewed
	s.mu.Unlock()

	now, end, err := s.subscribe(ctx)
	if err != nil {
		return "", "", err
	}

	s.mu.Lock()
	if number > s.current {
		s.current, s.end, end = number, end, s.end
		if s.renewed == before { // Otherwise newer credentials have come meanwhile.
			s.latest = now
		}
	}
	s.mu.Unlock()

	if end != nil {
		_ = end() // The other subscription goes on, so a failure does no harm.
	}
	user, password = now.BasicAuth()
	return user, password, nil
}

// detach returns the function that ends the subscription, or nil. Calls of Subscribe that are still
// running end theirs when they return.
func (s *subscription) detach() (end auth.UnsubscribeFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	end = s.end
	s.current, s.end = s.begun, nil
	return end
}

func (s *subscription) state() (latest auth.Credentials, renewed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest, s.renewed
}

// next waits for other credentials than those that a connection has.
func (s *subscription) next(ctx context.Context, oldUser, oldPassword string) (user, password string) {
	for {
		latest, renewed := s.state()
		if user, password = latest.BasicAuth(); user != oldUser || password != oldPassword {
			return user, password
		}
		select {
		case <-renewed:
		case <-ctx.Done():
			return user, password
		}
	}
}

// listener is new for each call of Subscribe, so that the provider can tell them apart.
type listener struct{ *subscription }

func (l *listener) OnNext(next auth.Credentials) {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.renewed)
	l.latest, l.renewed = next, make(chan struct{})
}

// OnError does nothing: the next connection subscribes again, and reports a failure.
func (*listener) OnError(error) {}
