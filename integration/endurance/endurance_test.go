//go:build unix

package endurance_test

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
)

var length = flag.Duration("length", 15*time.Second, "how long to go on")

func TestMain(m *testing.M) {
	if text := os.Getenv(clientVariable); text != "" {
		if err := playClient(text); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

// process is a client's process, which can be replaced by a new one.
type process struct {
	*exec.Cmd
	ended chan error

	mu    sync.Mutex
	first size
	last  size
	seen  int
}

func startClient(t *testing.T, c client) *process {
	t.Helper()
	text, err := json.Marshal(c)
	require.NoError(t, err)
	p := &process{Cmd: exec.Command(os.Args[0]), ended: make(chan error, 1)}
	p.Env = append(os.Environ(), clientVariable+"="+string(text))
	p.Stderr = os.Stderr
	out, err := p.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, p.Start())
	t.Cleanup(func() { _ = p.Process.Kill() }) // It has ended already, unless the test has failed.
	lines := bufio.NewScanner(out)
	lines.Scan() // from the first line on it can be asked to end
	go func() {
		for lines.Scan() {
			p.mu.Lock()
			if json.Unmarshal(lines.Bytes(), &p.last) == nil {
				if p.seen++; p.seen == 10 { // it has connected, and met the first faults
					p.first = p.last
				}
			}
			p.mu.Unlock()
		}
		p.ended <- p.Wait()
	}()
	return p
}

// spareGoroutines is by how many goroutines a process may differ from its first size.
const spareGoroutines = 20

// settledSize returns the size of the process at its beginning, and after the last fault. Attempts
// to reach servers that were cut off go on for up to 15 seconds, so it gives their goroutines time to
// end. Those of a leak never do.
func (p *process) settledSize(t *testing.T) (first, last size) {
	t.Helper()
	for began := time.Now(); ; time.Sleep(time.Second) {
		p.mu.Lock()
		first, last = p.first, p.last
		p.mu.Unlock()
		if first == (size{}) || last.Goroutines < first.Goroutines+spareGoroutines || time.Since(began) > 30*time.Second {
			return first, last
		}
		t.Logf("%d goroutines, %v after the last fault", last.Goroutines, time.Since(began).Round(time.Second))
	}
}

// signal fails the test if the client has ended by itself, and says how it has ended.
func (p *process) signal(t *testing.T, s syscall.Signal) {
	t.Helper()
	err := p.Process.Signal(s)
	if errors.Is(err, os.ErrProcessDone) {
		t.Fatalf("client %d has ended before it was %v: %v", p.Process.Pid, s, <-p.ended)
	}
	require.NoError(t, err)
}

func (p *process) end(t *testing.T, how syscall.Signal) {
	t.Helper()
	p.signal(t, how)
	_ = p.Process.Signal(syscall.SIGCONT)
	select {
	case err := <-p.ended:
		if how == syscall.SIGTERM {
			require.NoError(t, err, "a client that was asked to end")
		}
	case <-time.After(time.Minute):
		t.Errorf("a client does not end")
		_ = p.Process.Kill()
	}
}

func TestAnHourOfEverything(t *testing.T) {
	var setups sync.WaitGroup // not t.Parallel, which would run only as many at once as there are cores
	for name, start := range map[string]func(*testing.T) setup{
		"five nodes": independentNodes, "Sentinels": sentinelGroup, "cluster": redisCluster, "guarded cluster": guardedCluster,
	} {
		setups.Go(func() { t.Run(name, func(t *testing.T) { endure(t, start(t)) }) })
	}
	setups.Go(func() { t.Run("move", moveAndRollBack) })
	setups.Wait()
}

func endure(t *testing.T, s setup) {
	processes := s.processes
	judge := nodes.Start(t, 1).Node(0)
	_, err := judge.Do("MSET", "entered", 0, "together", 0) // on a busy machine it can take a while until somebody enters
	require.NoError(t, err)
	start := func(i int) *process {
		s.client.Name, s.client.Witness = fmt.Sprint("client ", i), judge.Addr()
		if len(s.sources) > 0 {
			s.client.Source = s.sources[i%len(s.sources)]
		}
		return startClient(t, s.client)
	}
	clients := make([]*process, processes)
	for i := range clients {
		clients[i] = start(i)
	}
	began := time.Now()
	until := began.Add(*length)
	var faults sync.WaitGroup
	defer faults.Wait() // After a failure, the faults must end before their servers do.
	var caused atomic.Int64
	for _, fault := range s.faults {
		faults.Go(func() {
			for time.Now().Before(until) && !t.Failed() && assert.NoError(t, fault()) {
				caused.Add(1)
			}
		})
	}

	count := func(command, key string) int {
		n, err := redis.Int(judge.Do(command, key))
		require.NoError(t, err)
		return n
	}
	used := func() int { return count("GET", "entered") }
	var entered []int // critical sections, in each tenth of the time
	for total := 0; time.Now().Before(until); {
		time.Sleep(rand.N(2 * time.Second))
		i := 1 + rand.N(processes-1) // the first lives on, to see whether it grows
		switch rand.N(4) {
		case 0:
			clients[i].end(t, syscall.SIGKILL)
			clients[i] = start(i)
		case 1:
			clients[i].end(t, syscall.SIGTERM)
			clients[i] = start(i)
		case 2:
			clients[i].signal(t, syscall.SIGSTOP)
			time.Sleep(rand.N(2 * ttl))
			clients[i].signal(t, syscall.SIGCONT)
		}
		if time.Since(began) > time.Duration(len(entered)+1)*(*length)/10 {
			now := used()
			entered, total = append(entered, now-total), now
			t.Logf("%d critical sections, %d faults of nodes, %d violations", now, caused.Load(), count("LLEN", "violations"))
		}
	}
	faults.Wait()
	before := used()
	require.Eventually(t, func() bool { return used() > before }, 30*ttl, 100*time.Millisecond, "no lock is used any more")
	connections := connectionsOf(t, s.servers)
	first, last := clients[0].settledSize(t)
	for _, p := range clients {
		p.end(t, syscall.SIGTERM)
	}

	violations, err := redis.Strings(judge.Do("LRANGE", "violations", 0, 9))
	require.NoError(t, err)
	assert.Empty(t, violations)
	for i, n := range s.servers {
		assert.EventuallyWithT(t, func(t *assert.CollectT) { assert.Empty(t, locks(t, n)) }, 10*ttl, 50*time.Millisecond, "server %d", i)
	}
	assert.LessOrEqual(t, connections, 3*processes+8) // and ours, a replica's, and two of each Sentinel
	require.NotEmpty(t, entered)
	if *length >= 5*time.Minute {
		assert.Positive(t, count("GET", "together"))
		assert.Greater(t, entered[len(entered)-1], entered[0]/2, "%v", entered)
		assert.Less(t, last.Goroutines, first.Goroutines+spareGoroutines)
		assert.Less(t, last.Heap, 2*first.Heap+4<<20)
	}
	t.Logf(`
| %v, %d clients in %d processes | |
|---|---|
| locks that were used, in each tenth of the time | %v |
| readers that entered beside another | %d |
| faults of nodes | %d |
| a writer beside anybody, or a fencing number that did not grow | %d |
| goroutines of the process that lived from the beginning to the end | %d, then %d |
| its heap | %d kB, then %d kB |
| most connections to a server, at the end | %d |
`, *length, len(uses)*processes, processes, entered, count("GET", "together"), caused.Load(), count("LLEN", "violations"),
		first.Goroutines, last.Goroutines,
		first.Heap>>10, last.Heap>>10, connections)
}

// connectionsOf returns the most that one of the servers has.
func connectionsOf(t *testing.T, servers []server) (most int) {
	t.Helper()
	for _, s := range servers {
		list, err := redis.String(s.Do("CLIENT", "LIST"))
		require.NoError(t, err)
		most = max(most, strings.Count(list, "\n"))
	}
	return most
}

// A control: these clients do not exclude each other, so the witness must find two inside.
func TestClientsThatDoNotExcludeEachOtherAreFoundOut(t *testing.T) {
	c, judge := nodes.Start(t, 3), nodes.Start(t, 1).Node(0)
	for i := range 2 {
		p := startClient(t, client{Name: fmt.Sprint("client ", i), Nodes: c.URLs(), Witness: judge.Addr(), Prefix: fmt.Sprint(i)})
		t.Cleanup(func() { p.end(t, syscall.SIGTERM) })
	}
	require.Eventually(t, func() bool {
		n, err := redis.Int(judge.Do("LLEN", "violations"))
		return err == nil && n > 0
	}, time.Minute, 10*time.Millisecond)
}

// locks returns the keys that are left of locks.
func locks(t require.TestingT, s server) []string {
	keys, err := redis.Strings(s.Do("KEYS", "*"))
	require.NoError(t, err)
	var left []string
	for _, key := range keys {
		if !strings.HasPrefix(key, "redlock:") || strings.HasPrefix(key, "redlock:readers:") || strings.HasPrefix(key, "redlock:writers:") {
			left = append(left, key)
		}
	}
	return left
}
