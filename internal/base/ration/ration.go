// Package ration keeps a line that recurs from flooding the log.
package ration

import (
	"math"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/base/bounded"
)

// maxKeys bounds the memory. The line of a forgotten key is logged again.
const maxKeys = 1 << 12

// A Ration admits lines by their keys. The zero value is ready, and it is safe for concurrent use.
type Ration struct {
	mu    sync.Mutex // mu guards byKey.
	byKey map[string]silence
}

type silence struct {
	until   time.Duration
	skipped int
}

// Take reports whether a line may be logged now, and how many were skipped since the last. If it may,
// the next must wait until the given time.
func (r *Ration) Take(key string, now, until time.Duration) (skipped int, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.byKey[key]
	if now < last.until {
		r.byKey[key] = silence{last.until, last.skipped + 1}
		return 0, false
	}

	bounded.Put(&r.byKey, maxKeys, key, silence{until: until})
	return last.skipped, true
}

// Once admits only the first line with a key.
func (r *Ration) Once(key string) bool {
	_, ok := r.Take(key, 0, math.MaxInt64)
	return ok
}
