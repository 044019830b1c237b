package accident

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

// A Team is the clients that share locks in a history. It has one client at each place of the network.
type Team struct {
	Name string
	// Open returns the client for a place, again after each restart. Teams need different key prefixes.
	Open func(site Site, place int) (*Client, error)
}

// holdTimes has the longest hold for each lock of a team. A long hold spans a failover, and the lock
// with the short one shows at once when a server grants again.
var holdTimes = [...]time.Duration{40 * time.Second, 15 * time.Second, 300 * time.Millisecond}

// A crowd runs the clients of a history.
type crowd struct {
	teams   []Team
	judges  [][len(holdTimes)]judge // by team
	cancel  context.CancelFunc
	clients sync.WaitGroup

	mu       sync.Mutex // guards what follows
	refusals []error    // the latest of each team
	err      error      // of opening a client
}

func startCrowd(ctx context.Context, w *world, log *logbook, teams []Team) *crowd {
	c := &crowd{teams: teams, judges: make([][len(holdTimes)]judge, len(teams)), refusals: make([]error, len(teams))}
	ctx, c.cancel = context.WithCancel(ctx)
	for team, t := range teams {
		for i := range holdTimes {
			j := &c.judges[team][i]
			j.name = fmt.Sprint("job", i)
			j.report = func(violation string) {
				log.add(fmt.Sprintf("VIOLATION: team %q has %s of %s", t.Name, violation, j.name))
			}
		}
		for place := range Places {
			site, restart := w.site(place), make(chan struct{}, 1)
			w.restarts[place] = append(w.restarts[place], restart)
			c.clients.Go(func() {
				for opened := true; opened && ctx.Err() == nil; {
					opened = c.run(ctx, team, site, place, restart)
				}
			})
		}
	}
	return c
}

// run lets one client compete until it is told to restart. It reports whether it could open the client.
func (c *crowd) run(ctx context.Context, team int, site Site, place int, restart <-chan struct{}) bool {
	client, err := c.teams[team].Open(site, place)
	if err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.err = errors.Join(c.err, err)
		return false
	}
	defer client.Close()
	ctx, cancel := context.WithCancel(ctx)
	var locks sync.WaitGroup
	for i := range holdTimes {
		locks.Go(func() { c.compete(ctx, client, team, i) })
	}
	select {
	case <-ctx.Done():
	case <-restart:
	}
	cancel()
	locks.Wait()
	return true
}

func (c *crowd) compete(ctx context.Context, client *Client, team, lock int) {
	j := &c.judges[team][lock]
	for ; ctx.Err() == nil; sleep(ctx, retryEvery+rand.N(retryEvery)) {
		h, err := client.Try(ctx, j.name)
		if err != nil {
			c.mu.Lock()
			c.refusals[team] = err
			c.mu.Unlock()
			continue
		}
		j.see(h)
		for end := time.Now().Add(rand.N(holdTimes[lock])); ctx.Err() == nil && h.Held() && time.Now().Before(end); {
			sleep(ctx, retryEvery)
		}
		h.Release()
	}
}

// grants returns how many locks each team has had.
func (c *crowd) grants() []int {
	sums := make([]int, len(c.teams))
	for team := range c.teams {
		for i := range holdTimes {
			sums[team] += c.judges[team][i].grants()
		}
	}
	return sums
}

func (c *crowd) lastError(team int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.refusals[team]
}

// stop closes the clients, and returns the tally of each team.
func (c *crowd) stop() ([]Tally, error) {
	c.cancel()
	c.clients.Wait()
	tallies := make([]Tally, len(c.teams))
	for team := range c.teams {
		for i := range holdTimes {
			tallies[team].Add(c.judges[team][i].collect())
		}
	}
	return tallies, c.err
}
