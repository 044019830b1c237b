package accident

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	retryEvery = 200 * time.Millisecond
	patience   = time.Minute
)

// A Contest has a team of clients for each library on one Rig. Teams do not share locks.
type Contest struct {
	rig   *Rig
	ttl   time.Duration
	teams []*team
}

type team struct {
	open           Library
	holder, runner *Client // they live through all rounds
	kept, busy     judge   // the lock that the holder keeps, and one that its rivals pass around
	pause          time.Duration
}

// A Step is an accident, and for how long the clients compete before it strikes.
type Step struct {
	Accident
	After time.Duration
}

// An Outcome is what a round showed for one library.
type Outcome struct {
	Tally
	Pause time.Duration // from the end of the last accident until a new client got a free lock
}

// NewContest returns a Contest, which must be closed.
func NewContest(rig *Rig, ttl time.Duration, libraries ...Library) *Contest {
	c := &Contest{rig: rig, ttl: ttl}
	for _, open := range libraries {
		c.teams = append(c.teams, &team{open: open, kept: judge{name: rand.Text()}, busy: judge{name: rand.Text()}})
	}
	return c
}

// Close closes the clients.
func (c *Contest) Close() {
	for _, t := range c.teams {
		for _, client := range []*Client{t.holder, t.runner} {
			if client != nil {
				client.Close()
			}
		}
	}
}

// Ready waits until the running clients get locks, and starts them at the first call.
func (c *Contest) Ready(ctx context.Context) error {
	c.each(func(t *team) (err error) {
		for view, client := range []**Client{holderView: &t.holder, rivalView: &t.runner} {
			if *client == nil {
				if *client, err = c.open(ctx, t, view); err != nil {
					return err
				}
			}
			if err := awaitFreeLock(ctx, *client); err != nil {
				return fmt.Errorf("a running client: %w", err)
			}
		}
		return nil
	})
	return c.rig.err
}

// Play plays one round, in which the holders keep their locks through all steps if they can. It
// repairs the Rig, and returns the outcomes in the order of the libraries.
func (c *Contest) Play(ctx context.Context, steps ...Step) ([]Outcome, error) {
	if err := c.Ready(ctx); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	var clients sync.WaitGroup
	for i, step := range steps {
		step.prepare(c.rig)
		if i == 0 {
			c.each(func(t *team) error { return t.begin(ctx, &clients) })
		}
		sleep(ctx, step.After)
		step.strike(c.rig)
		if i == len(steps)-1 {
			c.each(func(t *team) error { return c.watch(ctx, t, &clients) })
		}
		c.rig.repair()
	}
	stop()
	clients.Wait()
	outcomes := make([]Outcome, len(c.teams))
	for i, t := range c.teams {
		outcomes[i] = Outcome{t.kept.collect(), t.pause}
		outcomes[i].Add(t.busy.collect())
	}
	return outcomes, c.rig.err
}

// begin gives the holder its lock, and sets the running rival on it.
func (t *team) begin(ctx context.Context, clients *sync.WaitGroup) error {
	h, err := retry(ctx, func() (*Hold, error) { return t.holder.Try(ctx, t.kept.name) })
	if err != nil {
		return fmt.Errorf("the holder: %w", err)
	}
	t.kept.see(h)
	clients.Go(func() { <-ctx.Done(); h.Release() })
	clients.Go(func() { t.compete(ctx, t.runner) })
	return nil
}

// watch adds a rival that knows nothing of the past, and waits until neither a pause nor a key that
// the new master has inherited can keep it from the lock.
func (c *Contest) watch(ctx context.Context, t *team, clients *sync.WaitGroup) error {
	began := time.Now()
	client, err := c.open(ctx, t, rivalView)
	if err != nil {
		return err
	}
	clients.Go(func() { t.compete(ctx, client); client.Close() })
	if err := awaitFreeLock(ctx, client); err != nil {
		return fmt.Errorf("a new client: %w", err)
	}
	t.pause = time.Since(began)
	sleep(ctx, max(c.ttl-t.pause, 0)+time.Second)
	return nil
}

func (t *team) compete(ctx context.Context, client *Client) {
	for ; ctx.Err() == nil; sleep(ctx, retryEvery) {
		for _, j := range []*judge{&t.kept, &t.busy} {
			if h, err := client.Try(ctx, j.name); err == nil {
				j.see(h)
				sleep(ctx, retryEvery/2)
				h.Release()
			}
		}
	}
}

func (c *Contest) open(ctx context.Context, t *team, view int) (*Client, error) {
	return retry(ctx, func() (*Client, error) { return t.open(c.rig.site(view), c.ttl) })
}

// each calls f for all teams at once, as one step of the Rig.
func (c *Contest) each(f func(*team) error) {
	c.rig.step(func() error {
		errs := make([]error, len(c.teams))
		var wg sync.WaitGroup
		for i, t := range c.teams {
			wg.Go(func() { errs[i] = f(t) })
		}
		wg.Wait()
		return errors.Join(errs...)
	})
}

func awaitFreeLock(ctx context.Context, client *Client) error {
	h, err := retry(ctx, func() (*Hold, error) { return client.Try(ctx, rand.Text()) })
	if err == nil {
		h.Release()
	}
	return err
}

func retry[T any](ctx context.Context, f func() (T, error)) (T, error) {
	for began := time.Now(); ; sleep(ctx, retryEvery) {
		if v, err := f(); err == nil || ctx.Err() != nil || time.Since(began) > patience {
			return v, err
		}
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
