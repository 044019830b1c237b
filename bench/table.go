package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// A table is a section of the report. Rows and columns appear in the order in which they were first set.
type table struct {
	title, about  string
	rows, columns []string
	cells         map[position]string
}

type position struct{ row, column string }

type logf = func(format string, args ...any)

// studies are the measurements that make a table each.
var studies = []struct {
	key, title string
	run        func(ctx context.Context, n *nodes, quick bool, progress logf) (table, error)
}{
	{"bad-server", "waiters beside one bad server of three", oneBadServer},
	{"rush", "more callers for one name than it can serve", rushes},
	{"contention-1", "many clients, one lock, one node", contestsOnOne},
	{"contention-5", "many clients, one lock, five nodes", contestsOnFive},
	{"tries", "simultaneous tries of a free lock", simultaneousTries},
	{"stalls", "tries while a node stalls", stalls},
	{"durable", "nodes that sync every write, and etcd", durable},
	{"holder-cost", "what a process that holds a lock costs the servers", holdingCosts},
	{"fleet", "what many guarded processes cost the servers", fleetCosts},
	{"held", "many renewed locks", manyHeld},
}

func (t *table) set(row, column, format string, args ...any) {
	if t.cells == nil {
		t.cells = map[position]string{}
	}
	if !slices.Contains(t.rows, row) {
		t.rows = append(t.rows, row)
	}
	if !slices.Contains(t.columns, column) {
		t.columns = append(t.columns, column)
	}
	t.cells[position{row, column}] = fmt.Sprintf(format, args...)
}

func (t *table) markdown() string {
	if len(t.rows) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\n## %s\n\n%s\n\n", t.title, t.about)
	fmt.Fprintf(&b, "| | %s |\n|---|%s\n", strings.Join(t.columns, " | "), strings.Repeat("--:|", len(t.columns)))
	for _, row := range t.rows {
		b.WriteString("| " + row)
		for _, column := range t.columns {
			b.WriteString(" | " + t.cells[position{row, column}])
		}
		b.WriteString(" |\n")
	}
	return b.String()
}
