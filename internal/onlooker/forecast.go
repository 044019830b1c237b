package onlooker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/pool"
)

// This file reads the keys that guard.lua, evicted.lua and homes.lua write, and draws their conclusions
// without writing. A test compares the two.

// ErrGuardKeys is a [Forecast.Refusal].
var ErrGuardKeys = errors.New("cannot read the guard's keys")

// A Forecast says what a client with the guard would meet on a server. The zero value means
// that it would get locks, or that there is no guard to allow for.
type Forecast struct {
	Guarded  bool  // The guard applies to the server, which is not so for miniredis.
	Refusal  error // Refusal is why the client would get no lock now. It may be a pause that is under way.
	Due      bool  // The client would begin a pause.
	Evicted  bool  // That pause is due to an eviction.
	Length   time.Duration
	Promoted bool   // The server may have replaced a master.
	Term     string // Term is the last that a client has stored. Only a cluster's is compared here.
}

// Forecasts reports whether [Part.Forecast] has anything to read.
func (p Part) Forecasts() bool { return p.foreseen != config.Guards{} }

// Forecast reads the state of the guard on a server. It returns the zero value unless
// p is part of an onlooker.
func (p Part) Forecast(ctx context.Context, server *pool.Pool) Forecast {
	if !p.Forecasts() {
		return Forecast{}
	}

	ctx, hangUp := context.WithTimeout(ctx, 2*connpolicy.ConnectTimeouts*p.Node.Timeout)
	defer hangUp()
	r := reading{Guarded: true, Length: p.foreseen.LongestPause(), part: p}
	r.conn, r.Refusal = server.Connect(ctx)
	if r.Refusal != nil {
		return r.Forecast
	}
	defer func() { _ = r.conn.Close() }() // Nothing more is read from it.

	err := r.read()
	if p.Guard == config.DefaultGuard && r.info["run_id"] == "" && info.SaysMiniredis(r.do("HELLO", 2)) {
		return Forecast{} // It gets no default guard.
	}
	if err != nil {
		r.Refusal = err
		r.Due = false
	}
	return r.Forecast
}

// Pause returns the error of a pause that is under way, or nil.
func (f Forecast) Pause() *pool.PausedError {
	pause, _ := errors.AsType[*pool.PausedError](f.Refusal)
	return pause
}

// ForecastsFor reads the forecast for a key on some nodes of a Locker. reached is the Set that has last used that
// key, and so knows its servers.
func ForecastsFor(ctx context.Context, locker, reached *node.Set, nodes lease.Set, key string) (all [lease.MaxNodes]Forecast) {
	var reading sync.WaitGroup
	for list := range locker.Lists.All {
		part := PartOf(Of(locker), list)
		for i := range (list & nodes).All {
			reading.Go(func() { all[i] = part.Forecast(ctx, reached.Nodes[i].Server(key)) })
		}
		nodes &^= list // A node can be in both lists.
	}
	reading.Wait()
	return all
}

// A reading is a forecast that is being made.
type reading struct {
	Forecast
	part Part
	conn redis.Conn
	info info.Fields
}

// guardKeys are those of a server. They are empty if no key can be used beside all of its locks.
type guardKeys struct{ marker, term, evicted string }

func (r *reading) do(command string, args ...any) (any, error) {
	return redis.DoWithTimeout(r.conn, r.part.Node.Timeout, command, args...)
}

// get returns "" for a missing key.
func (r *reading) get(key string) (string, error) {
	value, err := redis.String(r.do("GET", key))
	if errors.Is(err, redis.ErrNil) {
		return "", nil
	}
	return value, err
}

// read returns an error if the guard cannot work. Of several pauses, it notes the longest.
func (r *reading) read() error {
	guards, cannot := r.part.foreseen, refusal.ErrNoRestartGuard
	if guards.Failover > 0 && !r.part.ImpliedFailover {
		cannot = refusal.ErrNoGuard
	}

	text, err := redis.String(r.do("INFO"))
	if err != nil {
		return fmt.Errorf("%w without INFO: %w", cannot, err)
	}
	r.info = info.Parse(text)
	r.Promoted = r.info.Promoted()
	if r.Promoted && r.info["cluster_enabled"] != "1" {
		r.Length += guards.Promotion
	}

	if guards.Restart > 0 {
		if err := r.readUptime(); err != nil {
			return err
		}
	}

	keys, term, err := r.findKeys()
	if err == nil && keys.marker != "" {
		err = r.readMarker(keys, term, cannot)
	}
	if err == nil && !r.part.Node.AcceptEviction {
		err = r.readEvictions(keys.evicted)
	}
	return err
}

func (r *reading) readUptime() error {
	seconds, shown := r.info.Int("uptime_in_seconds")
	if !shown {
		return fmt.Errorf("%w: INFO shows no uptime", refusal.ErrNoRestartGuard)
	}

	// Like a client, this allows for an uptime that has been rounded up.
	pause := connpolicy.Quarantine(r.part.foreseen.Restart)
	if up := max(seconds-1, 0); float64(up) < pause.Seconds() {
		r.paused(pause - time.Duration(up)*time.Second)
	}
	return nil
}

// findKeys also returns the present term of a cluster's master, and "" for any other server.
func (r *reading) findKeys() (_ guardKeys, term string, _ error) {
	prefix := r.part.KeyPrefix
	guard := scripts.Guard{KeyPrefix: prefix}
	keys := guardKeys{guard.Keys()[0], guard.Keys()[1], scripts.EvictionCheck{KeyPrefix: prefix}.Key()}
	switch {
	case r.info["cluster_enabled"] != "1":
		return keys, "", nil
	case r.part.foreseen.Failover == 0 && slots.HasTag(prefix):
		return keys, "", nil
	case r.part.foreseen.Failover == 0:
		return guardKeys{}, "", nil
	}

	self, err := r.readMember()
	if err != nil {
		return keys, "", fmt.Errorf("%w on a Redis Cluster without +cluster|slots, +cluster|myid and +cluster|nodes: %w", refusal.ErrNoGuard, err)
	}

	owned := slots.NewSet(func(slot int) bool {
		return slices.ContainsFunc(self.Slots, func(r slots.Range) bool { return r.First <= slot && slot <= r.Last })
	})
	if owned != nil && !slots.HasTag(prefix) {
		stem := strings.Replace(strings.TrimSuffix(guard.HomeKeys(), "*"), "{*}", slots.Tag(owned.Homes[0]), 1)
		keys = guardKeys{stem + "guard", stem + "term", stem + "evicted"}
	}
	return keys, scripts.Term{Epoch: self.Epoch, RunID: r.info["run_id"]}.String(), nil
}

// readMember returns what a member of a cluster says of itself. It needs the same commands as a client.
func (r *reading) readMember() (slots.Entry, error) {
	_, errSlots := r.do("CLUSTER", "SLOTS")
	id, errID := redis.String(r.do("CLUSTER", "MYID"))
	text, errNodes := redis.String(r.do("CLUSTER", "NODES"))
	if err := cmp.Or(errSlots, errID, errNodes); err != nil {
		return slots.Entry{}, err
	}

	for _, e := range slots.ParseRoster(text, "").Entries {
		if e.ID == id {
			return e, nil
		}
	}
	return slots.Entry{}, errors.New("the server is not among its own members")
}

func (r *reading) readMarker(keys guardKeys, term string, cannot error) error {
	marker, errMarker := r.get(keys.marker)
	stored, errTerm := r.get(keys.term)
	if refusal.Of(errTerm) == refusal.Forbidden && term == "" {
		errTerm = nil // Without witnesses, clients do not use that key.
	}
	if err := cmp.Or(errMarker, errTerm); err != nil {
		guard := scripts.Guard{KeyPrefix: r.part.KeyPrefix}
		return fmt.Errorf("%w, %s: %w", ErrGuardKeys, guard.Patterns(term != "", !scripts.IsGuardMarker(keys.marker)), err)
	}
	r.Term = cmp.Or(stored, "0")

	id, began, _ := strings.Cut(marker, " ")
	left, valid, err := r.leftSince(began, r.Length)
	switch {
	case err != nil:
		return fmt.Errorf("%w without TIME: %w", cannot, err)
	case !valid, id != r.info["master_replid"] && id != r.info.MarkerID(), term != "" && term != r.Term:
		r.Due = true
	case left > 0:
		r.paused(left)
	}
	return nil
}

// paused notes a pause that is under way, unless a longer one is known.
func (r *reading) paused(left time.Duration) {
	if known, ok := errors.AsType[*pool.PausedError](r.Refusal); !ok || known.Left < left {
		r.Refusal = &pool.PausedError{Left: left}
	}
}

// errUndated is the reply of evicted.lua that has no key.
const errUndated = redis.Error("EVICTS it has evicted keys, and the guard cannot store when")

func (r *reading) readEvictions(key string) error {
	count, evicts := r.info["evicted_keys"], r.info.HasEvictingPolicy()
	if count == "" {
		return nil
	}

	var stored string
	var err error
	if key != "" {
		stored, err = r.get(key)
	}
	switch lacksKey := key == "" || refusal.Of(err) == refusal.Forbidden; {
	case lacksKey && evicts && count != "0":
		return errUndated
	case lacksKey, err == nil && stored == "" && count == "0":
		return nil
	case err != nil:
		return err
	}

	seen, rest, _ := strings.Cut(stored, " ")
	began, process, _ := strings.Cut(rest, " ")
	if process != r.info["run_id"] {
		seen = "0" // Another process has counted, or none.
	}
	if _, malformed := strconv.ParseUint(began, 10, 63); malformed != nil {
		seen, began = "0", "0"
	}

	left, valid, err := r.leftSince(began, r.part.foreseen.LongestPause())
	switch {
	case err != nil:
		return err
	case seen != count, !valid:
		r.Due = true
		r.Evicted = true
	case left > 0:
		r.Refusal = &refusal.EvictedError{Left: left, Pause: &pool.PausedError{Left: left}}
	}
	return nil
}

// leftSince returns what is left of a pause that began at some millisecond of the server's clock. A time
// in the future is not valid.
func (r *reading) leftSince(began string, length time.Duration) (left time.Duration, valid bool, _ error) {
	clock, err := redis.Int64s(r.do("TIME"))
	if err != nil || len(clock) != 2 {
		return 0, false, cmp.Or(err, errors.New("unexpected reply to TIME"))
	}

	since, malformed := redis.Int64([]byte(began), nil)
	passed := time.Unix(clock[0], clock[1]*1000).Sub(time.UnixMilli(since))
	if malformed == nil && passed >= 0 {
		return max(length-passed, 0), true, nil
	}
	return 0, false, nil
}
