//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"slices"
	"syscall"
)

// A process is an entry of the system's list. Its id may be used again, but not with the same start.
type process struct {
	id, parent, group int
	start             int  // 0 if the system does not tell
	state             byte // as ps shows it
	name              string
}

func (p process) is(other process) bool { return p.id == other.id && p.start == other.start }

func (p process) isZombie() bool { return p.state == 'Z' }

// runs reports whether p is neither stopped nor a zombie.
func (p process) runs() bool { return !p.isStopped() && !p.isZombie() }

func (p process) isStopped() bool { return p.state == 'T' || p.state == 't' }

// noGroup is the shared group of a command that has a group of its own.
const noGroup = -1

// A family is the command and its descendants.
type family struct {
	head   int // the process that starts the command
	shared int // the head's process group if the command is in it too, or else noGroup
	// adopts says that orphans become children of the head. Otherwise they can only be found by the
	// shared group, where they are the new processes whose parents are outside it.
	adopts bool

	// strangers were descendants of the head before the command began, as after "logger & exec redlock".
	strangers []process
	// neighbours are the others in the shared group, such as a pager or the calling script.
	neighbours []process
}

// newFamily must be called before the command is started.
func newFamily(head, shared int) *family {
	f := &family{head: head, shared: shared, adopts: canAdopt}
	all := f.list()
	f.strangers = withDescendants(all, func(p process) bool { return p.parent == head })
	f.neighbours = slices.DeleteFunc(all, func(p process) bool { return p.group != shared })
	return f
}

// list returns the processes among which members can be found.
func (f *family) list() []process {
	if !f.adopts && f.shared == noGroup {
		return nil
	}
	return listProcesses()
}

// members returns the family, parents first. Zombies count, because one may have started a process
// after the list was made.
func (f *family) members() []process { return f.membersAmong(f.list()) }

func (f *family) membersAmong(all []process) []process {
	inShared := make(map[int]bool)
	for _, p := range all {
		inShared[p.id] = p.group == f.shared
	}
	return withDescendants(all, func(p process) bool {
		if p.parent == f.head {
			return !f.isStranger(p)
		}
		return !f.adopts && inShared[p.id] && !inShared[p.parent] && !slices.ContainsFunc(f.neighbours, p.is)
	})
}

// isStranger reports whether a child of the head is a stranger, or an orphan in a stranger's own group.
func (f *family) isStranger(child process) bool {
	return slices.ContainsFunc(f.strangers, func(s process) bool {
		return child.is(s) || child.group == s.group && s.group != f.shared
	})
}

// neighboursNow returns the neighbours, including those that have begun after the command. That needs adoption.
func (f *family) neighboursNow() []process {
	all := f.list()
	members := f.membersAmong(all)
	return slices.DeleteFunc(all, func(p process) bool { return p.group != f.shared || slices.ContainsFunc(members, p.is) })
}

// withDescendants returns the roots and their descendants, parents first.
func withDescendants(all []process, isRoot func(process) bool) (found []process) {
	children := make(map[int][]process)
	for _, p := range all {
		if isRoot(p) {
			found = append(found, p)
		} else {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i].id]...)
	}
	return found
}

// signal sends s to the members that match, and returns the last error. The witnesses of inner runs get
// it first, so that those runs see that they need not pass it on.
func (f *family) signal(s syscall.Signal, matches func(process) bool) (failed error) {
	members := f.members()
	for _, helpers := range []bool{true, false} {
		for _, p := range members {
			if p.isHelper() != helpers || !matches(p) {
				continue
			}
			if err := p.signal(s); err != nil {
				failed = err
			}
		}
	}
	return failed
}
