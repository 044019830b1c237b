// Package slots knows how a Redis Cluster divides keys among its servers: the slot of a key, the
// replies to CLUSTER SLOTS and CLUSTER NODES, and redirects.
package slots

import (
	"cmp"
	"strconv"
	"strings"
	"sync"
)

// Count is the number of slots.
const Count = 1 << 14

// Of returns the slot of a key: the CRC-16/XMODEM of its hash tag, or of all of it if it has none.
func Of(key string) int {
	if tag := tagOf(key); tag != "" {
		key = tag
	}

	var crc uint16
	for i := range len(key) {
		crc = crc<<8 ^ crcTable[byte(crc>>8)^key[i]]
	}
	return int(crc) % Count
}

func tagOf(key string) string {
	_, rest, _ := strings.Cut(key, "{")
	if tag, _, closed := strings.Cut(rest, "}"); closed {
		return tag
	}
	return ""
}

// HasTag reports whether all keys that begin with a prefix are in one slot.
func HasTag(prefix string) bool { return tagOf(prefix) != "" }

// WithTag returns a key prefix that has a hash tag, and resembles the given one.
func WithTag(prefix string) string {
	if HasTag(prefix) {
		return prefix
	}
	stem := strings.TrimRight(strings.NewReplacer("{", "", "}", "").Replace(prefix), ":/._-")
	return "{" + cmp.Or(stem, "locks") + "}:"
}

var crcTable = func() (table [256]uint16) {
	const polynomial = 0x1021
	for i := range table {
		crc := uint16(i) << 8
		for range 8 {
			crc = crc<<1 ^ (crc>>15)*polynomial
		}
		table[i] = crc
	}
	return table
}()

// Tag returns a hash tag, with its braces, that puts a key into the slot: the smallest decimal
// number that does. Tags are part of stored keys, so this rule must never change.
func Tag(slot int) string { return tags()[slot] }

var tags = sync.OnceValue(func() []string {
	all := make([]string, Count)
	for n, missing := 0, Count; missing > 0; n++ {
		number := strconv.Itoa(n)
		if slot := Of(number); all[slot] == "" {
			all[slot] = "{" + number + "}"
			missing--
		}
	}
	return all
})
