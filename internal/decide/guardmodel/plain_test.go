package guardmodel_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
)

// A fleet is a model whose clients may be of different versions, and whose new masters may be promoted replicas.
type fleet struct {
	model
	holder, rival  client
	promoted       [maxMasters + 1]bool
	promotionDelay time.Duration // The address takes so long to switch to such a master.
	demoted        bool          // A former master may be demoted at any time, which waives the headroom.
}

// A client says which rules it keeps.
type client struct {
	longer   bool // It pauses for longer after a promotion (step 19).
	headroom bool // Its lock goes on to a new master only with headroom (step 20).
}

var (
	released = client{} // So does a lock that lingers, behind witnesses or with a failover delay.
	latest   = client{longer: true, headroom: true}
)

func (m model) search() string { return fleet{model: m}.search() }

func (m fleet) pauseOf(c client, master int) time.Duration {
	if c.longer && m.promoted[master] {
		return m.pause() + connpolicy.PromotionPause
	}
	return m.pause()
}

// goesOn keeps the timings in which the holder may count a renewal or a restored key on a master. The headroom counts
// from when the holder has reached that master, which is no earlier than when the first client has.
func (m fleet) goesOn(s *state, master int) bool {
	if !m.holder.headroom || master == s.holdersMaster || s.left[s.holdersMaster] {
		return true
	}
	headroom := connpolicy.Headroom(!m.has(onTime), m.promoted[master])
	return s.limit(reached(master), holderPromise, m.validity()-m.onSlowClock(headroom))
}

// promise notes that a master has given the holder its key, and that the holder relies on that.
func (m fleet) promise(s *state, master int) {
	s.stamp(keySet(master), holderPromise)
	if m.holder.headroom {
		s.holdersMaster = master
	}
}

// plain has a P for each switch to a promoted replica, and a U for each to a restarted or unrelated server.
func plain(ttl time.Duration, switches string, holder, rival client, may hazards) fleet {
	guard := max(ttl, 10*time.Second) + connpolicy.SecondFailover(0)
	m := model{ttl, guard, connpolicy.DefaultDelay, len(switches), may | quickFailovers | staleServer | youngerKey | stalls, slowest}
	f := fleet{model: m, holder: holder, rival: rival, promotionDelay: connpolicy.PromotionDelay}
	for i, kind := range switches {
		f.promoted[i+2] = kind == 'P'
	}
	return f
}

func (m fleet) withDemotions() fleet {
	m.demoted = true
	return m
}

func (m fleet) withQuickAddress() fleet {
	m.promotionDelay = connpolicy.DefaultDelay
	return m
}

func TestAPlainAddressKeepsOneHolder(t *testing.T) {
	for _, ttl := range []time.Duration{2 * time.Second, 10 * time.Second, 30 * time.Second, 90 * time.Second} {
		for _, may := range []hazards{0, onTime} {
			fleets := map[string]fleet{
				"one promotion, and a demotion": plain(ttl, "P", latest, latest, may).withDemotions(),
				"an unrelated server":           plain(ttl, "U", latest, latest, may),
			}
			if ttl >= 10*time.Second {
				fleets["PP"], fleets["UP"] = plain(ttl, "PP", latest, latest, may), plain(ttl, "UP", latest, latest, may)
				fleets["UU"] = plain(ttl, "UU", latest, latest, may)
			}
			if ttl >= 10*time.Second && *everything {
				fleets["PPP"] = plain(ttl, "PPP", latest, latest, may)
			}

			for name, f := range fleets {
				t.Run(fmt.Sprintf("%s, TTL %v, on time %v", name, ttl, may != 0), func(t *testing.T) { assert.Empty(t, f.search()) })
			}
		}
	}
}

// The release allows an address only 2 s.
func TestTheReleaseAndThisVersionKeepOneHolderBehindAQuickAddress(t *testing.T) {
	for _, ttl := range []time.Duration{2 * time.Second, 10 * time.Second, 30 * time.Second} {
		for _, switches := range []string{"P", "U", "PP", "PU", "UP", "UU"} {
			assert.Empty(t, plain(ttl, switches, released, latest, 0).withQuickAddress().search(), "%v %s", ttl, switches)
			for _, may := range []hazards{0, onTime} {
				assert.Empty(t, plain(ttl, switches, latest, released, may).withQuickAddress().search(), "%v %s", ttl, switches)
			}
		}
	}
}

// With -v, this prints a way to two holders for each.
func TestTheLimitsOfAPlainAddress(t *testing.T) {
	const ttl = 10 * time.Second
	for name, f := range map[string]fleet{
		"no headroom after a promotion":         plain(ttl, "P", client{longer: true}, latest, 0),
		"no headroom and no lingering":          plain(ttl, "U", released, released, onTime),
		"a released rival, and a slow name":     plain(ttl, "P", latest, released, 0),
		"a promoted server restarts":            plain(ttl, "PU", latest, latest, 0),
		"two promotions, and a late demotion":   plain(ttl, "PP", latest, latest, 0).withDemotions(),
		"an address that takes twice the delay": plain(ttl, "P", latest, latest, slowAddress),
	} {
		t.Run(name, func(t *testing.T) {
			way := f.search()
			assert.NotEmpty(t, way)
			t.Log(way)
		})
	}
}
