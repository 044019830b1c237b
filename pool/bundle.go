package pool

import (
	"errors"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool/internal/wire"
)

// Calls that follow each other in a batch go into one bundle if they are alike; see [scripts.Call.Bundles]. No call
// waits for that, and none changes its position.
//
// In flight, each stays a call of its own, with its own deadline. It gets its element of the reply. An error in place of that
// array would have met each call alone too, unless it is about a key: the calls are then sent again, one by one.

// bundledLocked makes c the next call in the bundle of the latest call in flight, and reports whether it could. That
// call must be in the present batch.
func (p *Pool) bundledLocked(l *link, c *Call) bool {
	if len(l.batch) == 0 || !p.isWholeLocked(l) {
		return false
	}

	// The guard's arguments of the first call count for all. Those of a call that is sent again may be its own.
	last := &p.flight.all()[p.flight.len()-1]
	sameGuard := !last.resent && !c.resent && last.Covered == c.Covered
	if !sameGuard || last.place == scripts.MaxBundled-1 || !last.Script.Bundles(c.Script) || l.hash(c) == nil {
		return false
	}

	c.place, c.evictionCheck = last.place+1, last.evictionCheck
	return true
}

// isWholeLocked reports whether one script may use the keys of unrelated locks. A proxy that shards would run it
// where its first key is, and might not object.
func (p *Pool) isWholeLocked(l *link) bool { return l.Server.Whole() && !p.crossSlot && !l.keepsApart }

// commandSize returns how many of the calls are in the command of the first.
func commandSize(calls []Call) int {
	n := 1
	for n < len(calls) && calls[n].place > 0 {
		n++
	}
	return n
}

// encodeBundle is [link.encode] for the calls of a bundle.
func (l *link) encodeBundle(calls []Call) (command string, args []any) {
	for i := range calls {
		l.bundle = append(l.bundle, calls[i].Script)
	}
	l.args = scripts.AppendBundle(append(l.args[:0], l.Server.Hash(calls[0].Script)), l.bundle)

	clear(l.bundle)
	l.bundle = l.bundle[:0]
	return "EVALSHA", l.args
}

var errNoBundle = errors.New("unexpected reply to a bundle of calls")

// partOf returns what the reply to a bundle of some size says to one of its calls.
func partOf(reply any, size int, c *Call) (any, error) {
	parts, _ := reply.([]any)
	if len(parts) != size {
		return nil, errNoBundle
	}
	if err, failed := parts[c.place].(redis.Error); failed {
		return nil, wire.Scrub(err)
	}
	return parts[c.place], nil
}

// isAboutAKey reports whether the refusal of a whole command may be due to some of its keys. The server has then
// executed none of its calls.
func isAboutAKey(err error) bool {
	kind := refusal.Of(err)
	return kind == refusal.Forbidden || kind == refusal.CrossSlot
}
