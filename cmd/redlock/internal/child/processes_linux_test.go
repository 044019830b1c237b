package child

import (
	"os"
	"os/exec"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func FuzzTheNameOfAProcessDoesNotChangeItsAncestry(f *testing.F) {
	f.Add("a) S 1 1\n(b")
	f.Fuzz(func(t *testing.T, name string) {
		if p, ok := parseStat(name); ok {
			require.Positive(t, p.id)
		}
		p, ok := parseStat("7 (" + name + ") S 5 6 4 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 99 0\n")
		require.True(t, ok)
		require.Equal(t, process{id: 7, parent: 5, group: 6, start: 99, state: 'S', name: name}, p)
	})
}

func FuzzALineOfPSDoesNotChangeTheNext(f *testing.F) {
	f.Add("  3 2 3 Z")
	f.Fuzz(func(t *testing.T, line string) {
		all := parsePS(line + "\n    7     5     6 T+   lock-helper (redlock)\n")
		require.Equal(t, process{id: 7, parent: 5, group: 6, state: 'T', name: helperName}, all[len(all)-1])
	})
}

func TestPSShowsTheSameAncestryAsProc(t *testing.T) {
	if _, err := os.Stat("/bin/ps"); err != nil {
		t.Skip(err)
	}
	self, _ := readProcess("self")
	children := 0
	found := false
	for _, p := range listWithPS() {
		found = found || p.id == self.id && p.parent == self.parent && p.group == self.group
		if p.parent == self.id {
			children++
		}
	}
	require.True(t, found)
	require.Zero(t, children, "ps itself is no member of the family")
}

func TestWithoutAdoptionTheOrphansAreFoundByTheSharedGroup(t *testing.T) {
	const shell, group, elsewhere = 10, 20, 90
	script, head, pager := process{id: 20, parent: shell, group: group}, process{id: 21, parent: 20, group: group}, process{id: 22, parent: shell, group: group}
	monitor := process{id: 23, parent: head.id, group: group}
	f := &family{head: head.id, shared: group, strangers: []process{monitor}, neighbours: []process{script, head, pager, monitor}}
	job := []process{
		{id: 30, parent: head.id, group: group}, {id: 31, parent: 1, group: group}, {id: 32, parent: 31, group: 32},
	}
	later := []process{{id: 40, parent: script.id, group: group}, {id: 41, parent: pager.id, group: group}, {id: 42, parent: 1, group: elsewhere}}
	require.Equal(t, job, f.membersAmong(slices.Concat(f.neighbours, job, later)))
}

// A process that stalls after SIGKILL can find that its time is up before it has read SIGCHLD.
func TestAJobThatIsGivenUpLeavesNoZombie(t *testing.T) {
	orphan := exec.Command("true")
	require.NoError(t, orphan.Start())
	id := strconv.Itoa(orphan.Process.Pid)
	require.Eventually(t, func() bool {
		p, _ := readProcess(id)
		return p.isZombie()
	}, time.Minute, time.Millisecond)

	j := &job{Options: Options{Signals: new(Signals)}, ended: true, giveUp: time.After(0)}
	j.attend(t.Context(), nil)
	require.NoDirExists(t, "/proc/"+id)
}
