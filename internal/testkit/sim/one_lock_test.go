package sim_test

import (
	"slices"

	"github.com/redquorum/go-redlock/redlock"
)

// oneLock is the record of a history with one name, which clients take as writers or readers.
type oneLock struct {
	record
	unfenced bool            // Writers get no numbers.
	last     *redlock.Lock   // the last writer; guarded by mu
	readers  []*redlock.Lock // guarded by mu
}

// acquired judges that a writer is alone, and that its number has grown.
func (h *oneLock) acquired(client int, k *redlock.Lock) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.counts["acquired"]++
	h.logLocked("client", "%d acquired number %d", client+1, k.FencingToken())
	h.readers = slices.DeleteFunc(h.readers, func(r *redlock.Lock) bool { return r.Validity() == 0 })
	switch {
	case len(h.readers) > 0 && k.Shared():
		h.counts["readers overlapped"]++
	case len(h.readers) > 0:
		h.violatedLocked("two holders: a reader for %v more", h.readers[0].Validity())
	case h.last == nil:
	case h.last.Validity() > 0:
		h.violatedLocked("two holders: the other for %v more", h.last.Validity())
	case !k.Shared() && !h.unfenced && k.FencingToken() <= h.last.FencingToken():
		h.violatedLocked("number %d after %d", k.FencingToken(), h.last.FencingToken())
	}
	if k.Shared() {
		h.readers = append(h.readers, k)
	} else {
		h.last = k
	}
}
