package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// MakeCache gives the server a memory limit and a policy that evicts any key. It is full only when
// [Store.Evict] says so.
func (s *Store) MakeCache() { s.cache = true }

// Evict deletes those of the keys that exist, and counts them. Without [Store.MakeCache] it panics,
// because no guard could know of that.
func (s *Store) Evict(keys ...string) {
	if !s.cache {
		panic("sim: only a cache evicts")
	}
	for _, key := range keys {
		if _, exists := s.find(key); exists {
			s.Delete(key)
			s.evicted++
		}
	}
}

// SomeKeys draws one of the keys, about half of them, or all.
func (s *Store) SomeKeys(r *rand.Rand) []string {
	keys := s.Keys()
	slices.Sort(keys) // The order of a map follows no seed.
	r.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	return keys[:min(len(keys), []int{1, (len(keys) + 1) / 2, len(keys)}[r.IntN(3)])]
}

// evictionInfo returns what a section of INFO shows about eviction, or all of them if section is empty.
func (s *Store) evictionInfo(section string) string {
	var text string
	if s.cache && (section == "" || section == "memory") {
		text += "# Memory\r\nmaxmemory:1048576\r\nmaxmemory_policy:allkeys-random\r\n"
	}
	if s.cache && (section == "" || section == "stats") {
		text += fmt.Sprintf("# Stats\r\nevicted_keys:%d\r\n", s.evicted)
	}
	return text
}

// sectionOf returns the section that the arguments of INFO ask for, if any.
func sectionOf(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}
