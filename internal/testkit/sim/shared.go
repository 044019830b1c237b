package sim

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/internal/scripts"
)

// The members of a set of readers that are no tokens; see readers.lua.
const (
	endOfSet = "end"
	unlisted = "*"
)

// Holders returns for how long a key is kept for each token. A marker without readers counts as a token.
func (s *Store) Holders(key string) map[string]time.Duration {
	value, ttl, ok := s.Get(key)
	if !ok {
		return nil
	}
	holders := make(map[string]time.Duration)
	if set, _ := s.find(scripts.ReadersKey(key)); scripts.IsShared(value) {
		for token, score := range set.scores {
			early := float64(set.scores[endOfSet]-score) * float64(time.Millisecond) / s.rate
			if left := time.Until(set.ends) - time.Duration(early); left > 0 && token != endOfSet {
				holders[token] = min(left, ttl)
			}
		}
	}
	if len(holders) == 0 {
		holders[value] = ttl
	}
	return holders
}

// Scores returns a copy of a sorted set.
func (s *Store) Scores(key string) map[string]int64 {
	e, _ := s.find(key)
	scores := make(map[string]int64)
	maps.Copy(scores, e.scores)
	return scores
}

// edit changes a sorted set. It works on a copy, since snapshots and replicas share the entries.
func (s *Store) edit(key string, change func(map[string]int64)) {
	scores := s.Scores(key)
	change(scores)
	s.keys[key] = entry{list: true, scores: scores, ends: s.keys[key].ends}
	if len(scores) == 0 {
		s.Delete(key)
	}
}

// prune removes the members with a score of at most limit.
func (s *Store) prune(key string, limit int64) {
	s.edit(key, func(set map[string]int64) {
		maps.DeleteFunc(set, func(_ string, score int64) bool { return score <= limit })
	})
}

// left is PTTL by the ticks of the node's clock. Unlike pttl, it can be given to expire without loss.
func (s *Store) left(key string) int64 {
	switch e, ok := s.find(key); {
	case !ok:
		return -2
	case e.ends.IsZero():
		return -1
	default:
		return s.clock(e.ends).Round(time.Millisecond).UnixMilli() - s.clock(time.Now()).UnixMilli()
	}
}

func (s *Store) expire(key string, ms int64) {
	e := s.keys[key]
	e.ends = s.end(time.Duration(ms) * time.Millisecond)
	s.keys[key] = e
}

// readers holds the variables of readers.lua.
type readers struct {
	*Store
	key, set, token        string // set is empty in a bare call
	held, shared           bool
	promised, now, horizon int64
}

// withReaders runs readers.lua, and then a script.
func (s *Store) withReaders(script func(r *readers, keys, args []string) any, keys, args []string) any {
	e, held := s.find(keys[0])
	if e.list {
		return wrongType
	}
	r := &readers{Store: s, key: keys[0], token: args[0], held: held, shared: scripts.IsShared(e.value)}
	if r.shared && e.value != scripts.SharedMarker {
		r.promised = integer(e.value[strings.LastIndex(e.value, " ")+1:])
	}
	if len(keys) > 1 {
		r.set = keys[1]
	}
	if marker := scripts.MarkerOf(r.set); marker != scripts.SharedMarker {
		r.promised = 0
		if e.value != marker {
			r.promised = math.MaxInt64
		}
	}
	if r.shared && r.set != "" {
		if left := s.left(r.set); left > 0 {
			r.horizon = r.remaining(endOfSet)
			r.now = r.horizon - left
			s.prune(r.set, r.now-1)
		} else {
			r.promised = math.MaxInt64
			s.Delete(r.set)
		}
		if r.promised > 0 {
			left := max(s.left(r.key), 1)
			r.prolong(unlisted, min(r.promised, left))
			r.mark("", left)
		}
	}
	return script(r, keys, args)
}

func (r *readers) mark(suffix string, ms int64) {
	r.Set(r.key, scripts.MarkerOf(r.set)+suffix, time.Duration(ms)*time.Millisecond)
}

func (r *readers) remaining(member string) int64 {
	if score, ok := r.keys[r.set].scores[member]; ok {
		return score - r.now
	}
	return 0
}

func (r *readers) prolong(member string, ttl int64) {
	if r.remaining(member) < ttl {
		r.edit(r.set, func(set map[string]int64) { set[member] = r.now + ttl })
	}
	if r.horizon <= r.now+ttl {
		r.horizon = r.now + 2*ttl
		r.edit(r.set, func(set map[string]int64) { set[endOfSet] = r.horizon })
		r.expire(r.set, 2*ttl)
	}
}

func (r *readers) share(keys, args []string) any {
	if r.held && !r.shared {
		return []any{r.left(r.key), describe(r.keys[r.key].value), int64(1)}
	}
	if len(keys) > 2 && r.left(keys[2]) > 0 && (!r.shared || r.remaining(r.token) <= 0) {
		return []any{r.left(keys[2]), int64(2), int64(1)}
	}
	ttl := integer(args[1])
	if !r.shared {
		r.mark("", ttl)
		r.Delete(r.set)
	} else if r.left(r.key) < ttl {
		r.expire(r.key, ttl)
	}
	r.prolong(r.token, ttl)
	return int64(0)
}

func (r *readers) reshare(_, args []string) any {
	ttl, left := integer(args[1]), r.left(r.key)
	own, least := left, int64(1)
	if r.set != "" {
		own = max(r.remaining(r.token), r.remaining(unlisted))
	}
	if len(args) > 3 {
		least = integer(args[3])
	}
	switch {
	case r.held && !r.shared:
		return int64(-1)
	case !r.held, own < least:
		return int64(0)
	case ttl == 0:
	case r.set == "":
		r.mark(fmt.Sprint(" ", max(ttl, r.promised)), max(ttl, left))
	default:
		r.expire(r.key, max(ttl, left))
		r.prolong(r.token, ttl)
	}
	return int64(1)
}

func (r *readers) unshare(_, args []string) any {
	ours := int64(0)
	if r.shared {
		if r.set == "" {
			return int64(-1)
		}
		if _, listed := r.keys[r.set].scores[r.token]; listed || r.remaining(unlisted) > 0 {
			ours = 1
		}
		r.edit(r.set, func(set map[string]int64) { delete(set, r.token) })
		if scores := slices.Sorted(maps.Values(r.keys[r.set].scores)); len(scores) > 1 {
			r.expire(r.key, max(scores[len(scores)-2]-r.now, 1))
		} else {
			r.Delete(r.key)
			r.Delete(r.set)
			r.held = false
		}
	} else {
		r.Delete(r.set)
	}
	if len(args) == 1 {
		return ours
	}
	claim, coming := r.called[r.key], int64(0)
	if claim.process != "" {
		coming = time.Until(claim.until).Milliseconds()
	}
	switch admitted, ok := strings.CutPrefix(claim.process, "readers "); {
	case !ok || coming <= 0 || ours == 0:
	case admitted == "1":
		delete(r.called, r.key)
		coming = 0
	default:
		r.called[r.key] = call{fmt.Sprint("readers ", integer(admitted)-1), claim.until}
	}
	if !r.held && coming <= 0 {
		coming = r.callNext(r.key, time.Duration(integer(args[1]))*time.Microsecond, milliseconds(args[2]))
	}
	if r.held || coming <= 0 {
		return ours
	}
	return []any{ours, coming, int64(1)}
}

var (
	callable = regexp.MustCompile(`^([^\s-]\S*) (\d+(r?)) (\d+)$`)
	claimant = regexp.MustCompile(`^\S+( \d+r)?`).FindString
)

func (s *Store) turns(keys, args []string) any {
	key, writers, writer, ttl := keys[0], keys[1], args[0], integer(args[1])
	if writer != "" {
		now := s.clock(time.Now()).UnixMilli()
		s.edit(writers, func(set map[string]int64) { delete(set, writer) })
		s.prune(writers, now)
		if ttl > 0 {
			s.edit(writers, func(set map[string]int64) { set[writer] = now + ttl })
			s.expire(writers, ttl)
		}
		switch e, _ := s.find(key); {
		case ttl == 0 && e.list:
			return wrongType
		case ttl > 0, e.value != scripts.SharedMarker && e.value != scripts.MarkerOf(scripts.ReadersKey(key)), len(keys) == 2:
			return int64(0)
		}
	}
	_, barred := s.find(writers)
	behindWriter := false
	admitted, needs := int64(0), time.Millisecond
	s.queues[key] = slices.DeleteFunc(s.queues[key], func(w waiter) bool {
		m := callable.FindStringSubmatch(w.name)
		behindWriter = behindWriter || barred && writer != "" && (m == nil || m[3] == "")
		if behindWriter || m == nil || s.Publish("redlock:call:"+m[1], m[2]+" "+scripts.Admitted) == 0 || m[3] == "" {
			return false
		}
		admitted, needs = admitted+1, max(needs, milliseconds(m[4]))
		return true
	})
	if writer == "" {
		s.called[key] = call{fmt.Sprint("readers ", admitted+1), s.end(needs)}
	}
	return admitted
}
