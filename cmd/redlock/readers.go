package main

import (
	"fmt"
	"strings"

	"github.com/redquorum/go-redlock/redlock/admin"
)

// holderText says who holds a lock: its owner, or how many readers.
func holderText(s *admin.Status) string {
	switch {
	case !s.Shared || s.ReaderCount == 0:
		return ownerText(s.Owner)
	case s.ReadersIncomplete:
		return "at least " + plural(s.ReaderCount, "reader")
	}
	return plural(s.ReaderCount, "reader")
}

// readersText lists the readers of a lock, if it has any.
func readersText(s *admin.Status) string {
	if len(s.Readers) == 0 && !s.ReadersIncomplete {
		return ""
	}
	var t strings.Builder
	t.WriteString("readers:\n")
	for _, r := range s.Readers {
		fmt.Fprintf(&t, "  %d/%d  %-8s %s\n", r.HeldOn, len(s.Nodes), ttlText(r.TTL), ownerText(r.Owner))
	}
	if s.ReadersIncomplete {
		t.WriteString("  (some may be missing: a node's list is too long, incomplete or not readable)\n")
	}
	return t.String()
}

// readersReport is the part of a statusReport that only shared locks have.
type readersReport struct {
	Shared     bool           `json:"shared,omitempty"`
	Count      int            `json:"reader_count,omitempty"`
	Readers    []readerReport `json:"readers,omitempty"`
	Incomplete bool           `json:"readers_incomplete,omitempty"`
}

type readerReport struct {
	Owner  string  `json:"owner"`
	TTL    float64 `json:"ttl_ms"`
	HeldOn int     `json:"held_on"`
}

func describeReaders(s *admin.Status) readersReport {
	report := readersReport{Shared: s.Shared, Count: s.ReaderCount, Incomplete: s.ReadersIncomplete}
	for _, r := range s.Readers {
		report.Readers = append(report.Readers, readerReport{r.Owner, milliseconds(r.TTL), r.HeldOn})
	}
	return report
}
