package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/pool"
)

// maxPasses bounds how often a listing reads a cluster whose masters keep changing.
const maxPasses = 4

// scan reads the keys of one node, server by server. A pass over a cluster misses a key that moves
// to a master that it has read already. One move cannot hide a key from two passes.
type scan struct {
	admin *Admin
	node  node.Node
	glob  string

	servers  []*pool.Pool // of this pass
	at       int          // the server that is being read
	cursor   string
	passes   int
	complete int // how many of the passes have left out no master
	done     bool
}

// next returns a page of keys, which may have come before. An error ends the scan.
func (s *scan) next(ctx context.Context) (keys []string, err error) {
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
		s.servers, s.at, s.cursor = s.node.Servers(), 0, scripts.FirstPage
	}
	r := s.ask(ctx, s.servers[s.at], scripts.Scan(s.cursor, s.glob, pageSize))
	if r.Err != nil {
		return nil, r.Err
	}
	if s.cursor, keys, err = scripts.ParseScan(r.Reply); err != nil || s.cursor != "" {
		return keys, err
	}
	if s.at, s.cursor = s.at+1, scripts.FirstPage; s.at < len(s.servers) {
		return keys, nil
	}
	return keys, s.endPass(ctx)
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
	if s.passes++; err == nil {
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
		self, holders := slots.ParseHolders(string(text))
		if self == "" {
			return nil // The server does not tell, so the map is all that can be known.
		}
		read, needed = append(read, self), append(needed, holders...)
	}
	for _, id := range needed {
		if !slices.Contains(read, id) {
			return fmt.Errorf("the master %.40q is not in the slot map yet, so its locks cannot be listed", id)
		}
	}
	return nil
}
