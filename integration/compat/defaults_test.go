package compat_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// longestWait outlasts a pause on a busy machine.
const longestWait = time.Minute

// uptimeRounding is by how much two processes can disagree on when a server has started, since each
// reads an uptime in whole seconds. One may still pause for so long after another has got a lock.
const uptimeRounding = 2 * time.Second

// The subtests mostly wait for pauses, and t.Parallel would run only a few of them at once.
func TestTheDefaultGuardWorksBesideTheReleaseBeforeIt(t *testing.T) {
	t.Parallel()
	servers.For(t) // It skips the test if there are no servers.
	old, current := buildRelease(t, checkout(t, released)), buildRelease(t, repository)
	var subtests sync.WaitGroup
	defer subtests.Wait()
	start := func(name string, test func(t *testing.T)) { subtests.Go(func() { t.Run(name, test) }) }

	for _, size := range []int{1, 3} {
		start(fmt.Sprint(size, " nodes/an old holder"), func(t *testing.T) {
			s := startSite(t, size)
			s.requireOneHolder(old.withNew(t, s.cable.Addrs()), current.withNew(t, s.addrs))
		})
		start(fmt.Sprint(size, " nodes/an old rival"), func(t *testing.T) {
			s := startSite(t, size)
			s.requireOneHolder(current.withNew(t, s.cable.Addrs()), old.withNew(t, s.addrs))
		})
	}
	start("an upgrade of three", func(t *testing.T) { startSite(t, 3).requireNoOutage(old, current) })
	start("without the guard", func(t *testing.T) {
		s, off := startSite(t, 3), "REDLOCK_NO_GUARD=true"
		assert.True(t, s.overlaps(old.withNew(t, s.cable.Addrs(), off), current.withNew(t, s.addrs, off)), "the other subtests prove nothing")
	})
}

// A site is some independent servers. The holder reaches them through a cable that can be cut.
type site struct {
	t       *testing.T
	servers []*servers.Server
	addrs   []string
	cable   proxy.Fleet
}

func startSite(t *testing.T, size int) site {
	t.Helper()
	s, lab := site{t: t}, servers.For(t)
	for range size {
		server, err := lab.Server()
		require.NoError(t, err)
		s.servers = append(s.servers, server)
	}
	s.addrs = servers.Addrs(s.servers)
	s.cable = proxy.Front(t, s.addrs)
	return s
}

// requireOneHolder checks that each process excludes the other, and that the rival waits for a lock
// that the servers have forgotten.
func (s site) requireOneHolder(holder, rival program) {
	s.t.Helper()
	holder.acquire() // Neither may still be in its first pause while the other's lock runs out.
	holder.must("release")
	rival.acquire()
	holder.requireTaken()
	rival.must("release")
	holder.acquire()
	rival.requireTaken()
	holder.must("release")

	require.False(s.t, s.overlaps(holder, rival), "two holders")
}

// requireNoOutage takes the steps of an upgrade. An old process must get every lock meanwhile, and
// must leave the new markers alone.
func (s site) requireNoOutage(old, current release) {
	s.t.Helper()
	veteran := old.withNew(s.t, s.addrs)
	veteran.acquire()
	veteran.must("release")
	time.Sleep(uptimeRounding)

	run(s.t, ".", current.command, "check", "--prepare", "--nodes", strings.Join(s.addrs, ","), "--node-timeout", "10s")
	written := s.markers()
	newcomer := current.withNew(s.t, s.addrs)
	newcomer.send("try")
	require.Contains(s.t, newcomer.receive().Error, "pauses new locks")

	for _, p := range []program{veteran, old.withNew(s.t, s.addrs)} {
		p.tryUntil(func(r reply) bool {
			require.NotContains(s.t, r.Error, "pauses")
			return r.Error == ""
		})
		p.must("release")
	}

	newcomer.acquire()
	veteran.requireTaken()
	require.Equal(s.t, written, s.markers(), "the pause began again")
}

func (s site) markers() (values []string) {
	s.t.Helper()
	for _, server := range s.servers {
		value, err := redis.String(server.Do("GET", "redlock:guard:"))
		require.NoError(s.t, err)
		values = append(values, value)
	}
	return values
}

// overlaps gives the holder the lock, cuts it off, and restarts all servers without their data. It
// reports whether the holder still relies on the lock when the rival has got it.
func (s site) overlaps(holder, rival program) bool {
	s.t.Helper()
	holder.acquire()
	for i, server := range s.servers {
		s.cable[i].Stall(proxy.Both)
		require.NoError(s.t, server.Kill())
		require.NoError(s.t, server.RemoveFile("dump.rdb"))
	}
	for _, server := range s.servers {
		require.NoError(s.t, server.Restart())
	}

	rival.acquire()
	return holder.holds()
}

// A release has the paths of testdata/plain and of the command, built with one version.
type release struct{ plain, command string }

func buildRelease(t *testing.T, dir string) release {
	t.Helper()
	source, err := filepath.Abs("testdata/plain/main.go")
	require.NoError(t, err)
	r := release{plain: filepath.Join(t.TempDir(), "plain"), command: filepath.Join(t.TempDir(), "redlock")}
	run(t, dir, "go", "build", "-o", r.plain, source)
	run(t, dir, "go", "build", "-o", r.command, "./cmd/redlock")
	return r
}

// A program is a running testdata/plain.
type program struct{ *peer }

func (r release) withNew(t *testing.T, addrs []string, env ...string) program {
	t.Helper()
	return program{startPeer(t, r.plain, addrs, env...)}
}

// tryUntil repeats an attempt until done accepts the reply, which it returns.
func (p program) tryUntil(done func(reply) bool) reply {
	p.t.Helper()
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		p.send("try")
		r := p.receive()
		if done(r) {
			return r
		}
		require.Less(p.t, time.Since(began), longestWait, r.Error)
	}
}

func (p program) acquire() {
	p.t.Helper()
	p.tryUntil(func(r reply) bool { return r.Error == "" })
}

// requireTaken repeats an attempt that gets no quorum, which happens on a busy machine.
func (p program) requireTaken() {
	p.t.Helper()
	require.True(p.t, p.tryUntil(func(r reply) bool { return r.Error == "" || r.Taken }).Taken, "two holders")
}

func (p program) holds() bool {
	p.t.Helper()
	p.send("valid")
	return p.receive().Error == ""
}
