// Package seeds decides whether random tests repeat their cases or draw new ones.
package seeds

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
)

const variable = "TEST_REDLOCK_SEED"

// Get returns the number in TEST_REDLOCK_SEED, or a new one if that variable is empty.
func Get() uint64 {
	text := os.Getenv(variable)
	if text == "" {
		return uint64(rand.Uint32())
	}
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		panic(fmt.Sprintf("seeds: %s=%q: want a number", variable, text))
	}
	return n
}

// Rand returns a generator that begins with [Get]. It is safe for concurrent use.
func Rand() *rand.Rand { return rand.New(&lockedSource{source: rand.NewPCG(Get(), 0)}) }

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}
