package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock/admin/internal/keyscan"
)

// maxPasses bounds how often a listing reads a cluster whose masters keep changing.
const maxPasses = 4

// scan reads the keys of one node, server by server. A pass over a cluster misses a key that moves
// to a master that it has read already. One move cannot hide a key from two passes.
type scan struct {
	admin  *Admin
	node   node.Node
	glob   string
	prefix string // that of the node's list
	nested string // see [Admin.nestedPrefix]

	onlyOurs bool // keys are left out unless their values are certainly tokens
	others   int  // how many were left out in this pass

	servers  []*pool.Pool       // of this pass
	at       int                // the server that is being read
	conn     redis.Conn         // to that server
	hangUp   context.CancelFunc // closes conn
	cursor   string
	passes   int
	complete int // how many of the passes have left out no master
	done     bool
}

// newScan returns a scan for the locks on a node whose names match a pattern.
func (a *Admin) newScan(node int, pattern string) *scan {
	prefix := a.prefixAt(node)
	return &scan{admin: a, node: a.locker.Nodes[node], glob: literal.Replace(prefix) + pattern, prefix: prefix, nested: a.nestedPrefix(node)}
}

// nextNames returns the names of the keys on the next page that can be locks. They may have come
// before. An error ends the scan.
func (s *scan) nextNames(ctx context.Context) (names []string, err error) {
	defer func() { s.done = s.done || err != nil }()
	ctx, end, err := s.admin.begin(ctx, "list")
	if err != nil {
		return nil, err
	}
	defer end()

	if s.at == len(s.servers) {
		if err := s.node.Refresh(ctx); err != nil {
			return nil, err
		}
		s.servers, s.at, s.cursor = s.node.Servers(), 0, keyscan.FirstPage
		s.others = 0
	}

	reply, err := s.page(ctx)
	if err != nil {
		return nil, err
	}
	cursor, keys, err := keyscan.ParsePage(reply)
	if err != nil {
		return nil, err
	}

	s.cursor, names = cursor, s.namesOf(keys)
	if s.onlyOurs {
		names, err = s.sift(ctx, names)
	}
	if err != nil || s.cursor != "" {
		return names, err
	}

	s.disconnect()
	s.at, s.cursor = s.at+1, keyscan.FirstPage
	if s.at < len(s.servers) {
		return names, nil
	}
	return names, s.endPass(ctx)
}

// namesOf returns the names of those keys that a lock can have.
func (s *scan) namesOf(keys []string) (names []string) {
	for _, key := range keys {
		name, ours := strings.CutPrefix(key, s.prefix)
		ours = ours && (s.nested == "" || !strings.HasPrefix(key, s.nested))
		if _, invalid := s.admin.locker.Key(name); ours && invalid == nil && !strings.HasPrefix(name, checkPrefix) {
			names = append(names, name)
		}
	}
	return names
}

// sift drops and counts the keys of a page that are not certainly locks. It costs one plain command
// for each, where an inspection would cost a script on every node.
// A listing without a key prefix or a pattern therefore reads the first 257 bytes of every value.
func (s *scan) sift(ctx context.Context, names []string) (kept []string, err error) {
	requests := make([]request, len(names))
	for i, name := range names {
		requests[i] = request{s.servers[s.at], keyscan.Glance(s.prefix + name)}
	}
	results, err := s.admin.send(ctx, requests, "list")
	if err != nil {
		return nil, err
	}

	for i, r := range results {
		value, _ := r.Reply.([]byte)
		switch {
		case r.Sent != pool.Answered:
			return nil, r.Err
		case isToken(string(value)):
			kept = append(kept, names[i])
		case r.Err == nil && len(value) == 0: // The key is gone, as after a release.
		case r.Err == nil, refusal.Of(r.Err) == refusal.WrongType, forbiddenKey.MatchString(r.Err.Error()):
			s.others++
		default: // The key may be moving to another master, where an inspection finds it.
			kept = append(kept, names[i])
		}
	}
	return kept, nil
}

// page uses a connection of its own. A reply that is too large then ends no connection that locks
// need, and a cursor never reaches a server that has restarted or replaced its own.
func (s *scan) page(ctx context.Context) (_ any, err error) {
	server, call := s.servers[s.at], keyscan.Page(s.cursor, s.glob, pageSize)
	life := context.WithoutCancel(ctx) // of the connection, which outlasts this call
	if s.conn == nil {
		// The pool knows sooner than a dial that the server is down.
		if r := s.ask(ctx, server, scripts.Command("PING")); r.Sent != pool.Answered {
			return nil, r.Err
		}
		life, s.hangUp = context.WithCancel(life)
	}

	defer context.AfterFunc(ctx, s.hangUp)()
	if s.conn == nil {
		s.conn, err = server.Connect(life)
		if err != nil {
			return nil, err
		}
	}

	reply, err := redis.DoWithTimeout(s.conn, s.admin.locker.Node.Timeout, call.Command, call.Args...)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, pool.ErrTimeout
	}
	if errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("the server hung up at SCAN, as a proxy without it does: %w", err)
	}
	return reply, err
}

func (s *scan) disconnect() {
	if s.hangUp != nil {
		s.hangUp()
	}
	s.conn, s.hangUp = nil, nil
}

func (s *scan) ask(ctx context.Context, server *pool.Pool, call *scripts.Call) pool.Result {
	results, err := s.admin.send(ctx, []request{{server, call}}, "list")
	if err != nil {
		return pool.Result{Err: err}
	}
	return results[0]
}

// endPass decides whether another pass is needed.
func (s *scan) endPass(ctx context.Context) error {
	if m, _ := s.servers[0].Cluster(); m == nil && len(s.servers) == 1 {
		s.done = true
		return nil
	}

	err := s.requireAllMasters(ctx)
	s.passes++
	if err == nil {
		s.complete++
	} else if s.passes >= maxPasses {
		return err
	}
	s.done = s.complete >= min(2, len(s.servers))
	return nil
}

// requireAllMasters returns an error if the servers know of another one with keys. The slot map may
// be stale, and never shows a master that is receiving its first slot.
func (s *scan) requireAllMasters(ctx context.Context) error {
	var read, needed []string
	for _, server := range s.servers {
		r := s.ask(ctx, server, scripts.Command("CLUSTER", "NODES"))
		if r.Sent != pool.Answered {
			return r.Err
		}
		text, _ := r.Reply.([]byte)
		roster := slots.ParseRoster(string(text), server.Host())
		if roster.Self == "" {
			return nil // The server does not tell, so the map is all that can be known.
		}
		read, needed = append(read, roster.Self), append(needed, roster.Holders()...)
	}

	for _, id := range needed {
		if !slices.Contains(read, id) {
			return fmt.Errorf("the master %.40q is not in the slot map yet, so its locks cannot be listed", id)
		}
	}
	return nil
}
