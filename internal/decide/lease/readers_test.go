package lease

// A reader has the same lease as a writer, carried out by other scripts. Readers share the TTL of one
// key, so time passes for all clients together.

const (
	marker   = 4 // the owner of a key that readers hold
	unlisted = 2 // the place in site.reads of readers that the set may lack
)

func (x *explorer) reads(c int) bool { return c < x.readers }

// value returns the owner of the keys that protect a client.
func (x *explorer) value(c int) uint8 {
	if x.reads(c) {
		return marker
	}
	return uint8(c + 1)
}

// runReader is the Lua of share, reshare and unshare.
func (x *explorer) runReader(s *site, c int, m *msg, life int8) {
	if s.owner != marker {
		s.reads = [3]int8{}
	}
	m.result = Done
	switch {
	case s.owner != 0 && s.owner != marker && m.op != Release && m.op != x.blind:
		m.result = Taken
	case !sets(m.op) && s.reads[c] == 0 && s.reads[unlisted] == 0:
		m.result = Missing
	case m.op == Release && x.blind == Release:
		s.left = 0
	case m.op == Release:
		s.reads[c] = 0
		s.left = max(s.reads[1-c], s.reads[unlisted])
	case !m.check:
		s.owner, s.left, s.reads[c] = marker, max(s.left, life), max(s.reads[c], life)
	}
}

// executeReader yields what else a node can make of the next command of a reader.
func (x *explorer) executeReader(from *world, c, n, i int, step func(string, int, int, func(*world))) {
	s := &from.site[n]
	reply := func(w *world, r Result) { w.site[n].link[c].q[i].result = r }
	switch m := s.link[c].q[i]; {
	case m.op == Acquire && s.reads[c] == 0:
		step("is barred by a waiting writer", c, n, func(w *world) { reply(w, Taken) })
	case !x.bare || s.owner != marker:
	case m.op == Release:
		step("release, without the set", c, n, func(w *world) { reply(w, Failed) })
	case m.op == Renew:
		step("renew, without the set", c, n, func(w *world) {
			life := m.ttl + x.drift
			w.site[n].left, w.site[n].reads[unlisted] = max(s.left, life), max(s.reads[unlisted], life)
			reply(w, Done)
		})
	}
}

// tickReaders lets one unit of time pass for the marker and the set.
func (s *site) tickReaders() {
	if s.owner == marker {
		s.left--
	}
	if s.abstains == marker {
		s.abstained--
	}
	for i := range s.reads {
		s.reads[i] = max(s.reads[i]-1, 0)
	}
}

// settleReaders drops a marker that has expired, and a set that has no marker.
func (s *site) settleReaders() {
	if s.owner == marker && s.left <= 0 {
		s.owner, s.left = 0, 0
	}
	if s.owner != marker {
		s.reads = [3]int8{}
	}
}
