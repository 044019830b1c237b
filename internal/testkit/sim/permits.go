package sim

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"time"
)

func (s *Store) survey(keys []string) any {
	left := make([]any, len(keys))
	for i, key := range keys {
		left[i] = s.left(key)
	}
	return left
}

// semaphore holds the variables of permits.lua.
type semaphore struct {
	*Store
	queue, claims, asker string
	now                  int64 // in microseconds
}

// An applicant is a member of the queue of a semaphore.
type applicant struct {
	name, channel, number string
	needs                 int64 // in milliseconds
}

var applicantName = regexp.MustCompile(`^(\S+) (\d+) (\d+)$`)

func (s *Store) permits(keys, args []string) any {
	p := &semaphore{Store: s, queue: keys[1], claims: keys[2], asker: args[1], now: s.clock(time.Now()).UnixMicro()}
	for _, key := range keys[1:] {
		if e, ok := s.find(key); ok { // Snapshots and replicas share the entries, so the script changes copies.
			e.scores = maps.Clone(e.scores)
			s.keys[key] = e
		}
	}
	switch args[0] {
	case "leave":
		p.drop(p.asker)
		return []any{int64(0), int64(-1), int64(0)}
	case "join":
		return p.join(integer(args[2]), integer(args[3]), args[4] == "1")
	case "return":
		if p.score(args[2]) <= p.now+integer(args[1])*1000 {
			p.remove(p.claims, args[2])
		}
	}
	return p.offer(args[2:])
}

func (p *semaphore) add(key, member string, score int64) {
	if _, ok := p.keys[key]; !ok {
		p.keys[key] = entry{list: true, scores: make(map[string]int64)}
	}
	p.keys[key].scores[member] = score
}

func (p *semaphore) remove(key string, members ...string) {
	for _, member := range members {
		delete(p.keys[key].scores, member)
	}
	if len(p.keys[key].scores) == 0 {
		p.Delete(key)
	}
}

func (p *semaphore) drop(waiter string) {
	p.remove(p.queue, waiter)
	p.remove(p.claims, "more "+waiter, "turn "+waiter)
}

func (p *semaphore) score(member string) int64 { return p.keys[p.claims].scores[member] }

func (p *semaphore) note(member string, value, needs int64) {
	p.add(p.claims, member, value)
	if p.left(p.claims) < needs {
		p.expire(p.claims, needs)
	}
}

// order returns the waiters as ZRANGE does.
func (p *semaphore) order() []string {
	scores := p.keys[p.queue].scores
	return slices.SortedFunc(maps.Keys(scores), func(a, b string) int {
		return cmp.Or(cmp.Compare(scores[a], scores[b]), cmp.Compare(a, b))
	})
}

func (p *semaphore) first() (applicant, bool) {
	for _, name := range p.order() {
		if m := applicantName.FindStringSubmatch(name); m != nil {
			a, turn := applicant{name, "redlock:call:" + m[1], m[2], integer(m[3])}, -p.score("turn "+name)
			if name == p.asker || (turn == 0 || turn > p.now) && p.Publish(a.channel, "") > 0 {
				return a, true
			}
		}
		p.drop(name)
	}
	return applicant{}, false
}

func (p *semaphore) join(waited, behind int64, mayLook bool) any {
	_, known := p.keys[p.queue].scores[p.asker]
	p.add(p.queue, p.asker, p.now-waited)
	p.expire(p.queue, 300_000)
	p.remove(p.claims, "more "+p.asker, "turn "+p.asker)
	if behind != 0 {
		p.note("more "+p.asker, -behind, 10_000)
	}
	p.first()
	before := int64(slices.Index(p.order(), p.asker))
	if !known && before == 0 || mayLook && p.score("look") <= p.now {
		p.note("look", p.now+50_000, 50)
		return []any{before, int64(-1), int64(0), int64(2)}
	}
	return []any{before, int64(-1), int64(0)}
}

func (p *semaphore) offer(permits []string) any {
	var woken, coming int64
	var own []any
	claimed := func(till int64) {
		if left := (till - p.now + 999) / 1000; coming == 0 || left < coming {
			coming = left
		}
	}
	for member, score := range p.keys[p.claims].scores {
		if score >= 0 && score <= p.now {
			p.remove(p.claims, member)
		}
	}
	for i, permit := range permits {
		till := p.score(permit)
		if till > 0 {
			claimed(till)
		}
		for till == 0 {
			a, found := p.first()
			if !found {
				return append([]any{woken, coming}, own...)
			}
			more := int64(0)
			if a.name == p.asker || p.Publish(a.channel, a.number+" "+permit) > 0 {
				till, more = p.now+a.needs*1000, -p.score("more "+a.name)
				p.note(permit, till, a.needs)
				if a.name == p.asker {
					own = append(own, integer(permit))
				} else {
					woken++
					claimed(till)
				}
			}
			if more <= 0 {
				p.drop(a.name)
				continue
			}
			p.add(p.queue, a.name, p.now+int64(i)+3) // The Lua adds the position in ARGV.
			p.add(p.claims, "more "+a.name, 1-more)
			if p.score("turn "+a.name) == 0 {
				p.note("turn "+a.name, -till, 10_000)
			}
		}
	}
	return append([]any{woken, coming}, own...)
}
