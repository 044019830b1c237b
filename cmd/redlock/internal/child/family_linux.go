package child

import (
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// A process is an entry of /proc. Its id may be used again, but not with the same start.
type process struct{ id, parent, group, start int }

// parseStat parses /proc/ID/stat. The name in its parentheses may contain any character.
func parseStat(stat string) (p process, ok bool) {
	id, _, _ := strings.Cut(stat, " ")
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) < 20 {
		return p, false
	}
	ok = true
	number := func(text string) int {
		n, err := strconv.ParseInt(text, 10, 64)
		ok = ok && err == nil
		return int(n)
	}
	p = process{id: number(id), parent: number(fields[1]), group: number(fields[2]), start: number(fields[19])}
	return p, ok && p.id > 0
}

func readProcess(name string) (process, bool) {
	stat, _ := os.ReadFile("/proc/" + name + "/stat") // It may have ended.
	return parseStat(string(stat))
}

// signal sends s to p, unless p has ended.
func (p process) signal(s syscall.Signal) error {
	handle, err := os.FindProcess(p.id)
	if err != nil {
		return err
	}
	defer func() { _ = handle.Release() }()
	if now, ok := readProcess(strconv.Itoa(p.id)); !ok || now.start != p.start {
		return nil
	}
	if err := handle.Signal(s); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

// A family is the command and its descendants. Because of adoptOrphans, all of them stay
// descendants of this process.
type family struct {
	// strangers were our descendants before the command began, as after "logger & exec redlock".
	strangers []process
}

// newFamily must be called before the command is started.
func newFamily() family { return family{strangers: family{}.members()} }

// isStranger reports whether a child of this process is a stranger, or an orphan in the group of one.
func (f family) isStranger(child process) bool {
	return slices.ContainsFunc(f.strangers, func(s process) bool {
		return child.group == s.group || child.id == s.id && child.start == s.start
	})
}

// members returns the family, parents first. Zombies count, because one may have started a process
// after /proc was listed.
func (f family) members() []process {
	self, ok := readProcess("self")
	if !ok || self.id != os.Getpid() {
		return nil // There is no /proc, or its ids are those of another namespace.
	}
	entries, _ := os.ReadDir("/proc") // A part of the list is better than none.
	children := make(map[int][]process)
	for _, entry := range entries {
		if p, ok := readProcess(entry.Name()); ok && p.id != self.id {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	members := slices.DeleteFunc(children[self.id], f.isStranger)
	for i := 0; i < len(members); i++ {
		members = append(members, children[members[i].id]...)
	}
	return members
}

func (f family) gone() bool { return len(f.members()) == 0 }

// signalOutside sends s to the members that are not in group, and returns the last error.
func (f family) signalOutside(group int, s syscall.Signal) (failed error) {
	for _, p := range f.members() {
		if p.group == group {
			continue
		}
		if err := p.signal(s); err != nil {
			failed = err
		}
	}
	return failed
}
