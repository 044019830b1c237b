package goredis

import (
	"context"
	"sync"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"

	"github.com/redquorum/go-redlock/pool"
)

// setCredentials gives node the client's provider, in the order in which go-redis looks for one.
func setCredentials(node *pool.Config, o *redis.Options) {
	switch {
	case o.StreamingCredentialsProvider != nil:
		s := &subscription{provider: o.StreamingCredentialsProvider, renewed: make(chan struct{})}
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

// subscription lasts from one connection to the next: a provider without any stops to renew its credentials.
type subscription struct {
	provider auth.StreamingCredentialsProvider

	subscribing sync.Mutex // guards end
	end         auth.UnsubscribeFunc

	mu      sync.Mutex // guards what follows; the provider is not called under it
	latest  auth.Credentials
	renewed chan struct{} // closed and replaced when the provider sends credentials
}

func (s *subscription) credentials(context.Context) (user, password string, err error) {
	s.subscribing.Lock()
	defer s.subscribing.Unlock()
	_, before := s.state()
	now, end, err := s.provider.Subscribe(&listener{s})
	if err != nil {
		return "", "", err
	}
	if s.end != nil {
		_ = s.end() // the new credentials are good
	}
	s.end = end
	user, password = now.BasicAuth()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.renewed == before { // otherwise newer ones have come meanwhile
		s.latest = now
	}
	return user, password, nil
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
