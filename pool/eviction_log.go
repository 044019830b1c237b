package pool

import (
	"cmp"
	"fmt"

	"github.com/redquorum/go-redlock/pool/internal/dial"
)

// warnOfEvictionLocked logs that a server may evict keys, and without a guard also that it has done so.
// Each is logged once.
func (p *Pool) warnOfEvictionLocked(e dial.Eviction) {
	if e.Settings == "" {
		return
	}

	guarded := p.evictionPause(usualCover) > 0
	hasEvicted := e.Evicted > 0 && !guarded // Under a guard, an eviction is logged with its pause.
	isNew := p.ration.Once("may evict")
	if hasEvicted {
		isNew = p.ration.Once("has evicted")
	}
	if !isNew {
		return
	}
	// Nodes that a client reaches in its own way can share a name, so the run id tells them apart.
	if said := p.config.Hooks.Said; said != nil && !said.Once(fmt.Sprintln(p.name, p.identity.RunID, guarded, hasEvicted)) {
		return
	}

	p.wg.Go(func() {
		warning := "node may evict locks, which gives two holders; " + p.evictionRemedy()
		if guarded {
			warning = "node may evict keys, which pauses new locks; " + p.evictionRemedy()
		}
		if !hasEvicted {
			p.config.Logger.Warn(warning, "node", p.name, "eviction", e.Settings)
			return
		}

		log := p.config.Logger
		if !p.config.AcceptEviction {
			log = cmp.Or(p.config.Hooks.Alarms, log)
		}
		log.Warn(warning, "node", p.name, "eviction", e.Settings, "evicted_keys", e.Evicted)
	})
}
