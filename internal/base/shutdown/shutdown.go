// Package shutdown counts operations, so that Closing can refuse new ones and wait for the rest.
package shutdown

import (
	"context"
	"sync"
)

// Gate lets callers in until it is closed. Done lets one out, and Wait waits until all are.
type Gate struct {
	sync.WaitGroup

	mu      sync.RWMutex    // so that nobody enters after Close
	Closing context.Context // ends with Close
	end     context.CancelFunc
}

// New returns an open gate.
func New() *Gate {
	g := &Gate{}
	g.Closing, g.end = context.WithCancel(context.Background())
	return g
}

// Enter returns false if the gate is closed. Otherwise Done must follow.
func (g *Gate) Enter() bool {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if g.Closing.Err() != nil {
		return false
	}
	g.Add(1)
	return true
}

// Close closes the gate, and reports whether it was open.
func (g *Gate) Close() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer g.end()
	return g.Closing.Err() == nil
}
