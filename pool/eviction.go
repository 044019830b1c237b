package pool

import (
	"fmt"

	"github.com/redquorum/go-redlock/internal/info"
)

// eviction is what the handshake has shown of a server's eviction. It is zero if that is off or hidden.
type eviction struct {
	settings string // for people
	anyKey   bool   // Keys without a TTL can be evicted too, and so can the failover guard's marker.
}

func evictionIn(shown info.Fields) eviction {
	return eviction{settings: fmt.Sprintf("%.100s", shown.Eviction()), anyKey: shown.EvictsAnyKey()}
}

// explain adds eviction to the possible causes of a pause, if the server can evict the guard's marker.
func (e eviction) explain(pause *PausedError) error {
	if !e.anyKey {
		return pause
	}
	return fmt.Errorf("%w, or because the server has evicted the guard's key (%s; set maxmemory-policy noeviction)", pause, e.settings)
}

// warnOfEvictionLocked logs the first server of this pool that may evict keys.
func (p *Pool) warnOfEvictionLocked(l *link) {
	if l.eviction.settings == "" || p.warnedOfEviction {
		return
	}
	p.warnedOfEviction = true
	p.wg.Go(func() {
		p.config.Logger.Warn("node may evict locks, which gives two holders; set maxmemory-policy noeviction",
			"node", p.name, "eviction", l.eviction.settings)
	})
}
