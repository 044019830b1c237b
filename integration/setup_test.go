//go:build linux

// This file makes programs trust the test's authority through SSL_CERT_FILE, which is tested only on Linux.

package integration_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/certs"
	"github.com/redquorum/go-redlock/internal/testkit/manual"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// A recipe is a section of the manual that has the variables for new locks.
type recipe struct {
	t      *testing.T
	dir    string
	lab    *servers.Lab        // Its servers have only the recipe's settings.
	blocks map[string][]string // The key is a code block's language.
	local  *strings.Replacer   // It puts the test's addresses in place of the page's.
}

// A verdict is that of "redlock check --json".
type verdict struct {
	NodeLoss   string `json:"node_loss"`
	Restart    string `json:"restart"`
	Failover   string `json:"failover"`
	Flush      string `json:"flush"`
	FullMemory string `json:"full_memory"`
	AdviceEnv  string `json:"advice_env"`
}

func TestTheRecipeForOneRedisWorks(t *testing.T) {
	t.Parallel()
	r := readRecipe(t, manual.OneRedisRecipe)
	authority, err := certs.New("127.0.0.1")
	require.NoError(t, err)
	for name, pem := range authority.Files {
		require.NoError(t, os.WriteFile(filepath.Join(r.dir, name), pem, 0o600))
	}
	// A hosted server has TLS and a password, and evicts keys until the recipe turns that off.
	hosted := func(role string) *servers.Server {
		s, startErr := r.lab.ServerBy(func(port int, dir string) string {
			return fmt.Sprintf("bind 127.0.0.1\nport 0\ntls-port %d\ndir %q\ntls-cert-file %q\ntls-key-file %q\ntls-ca-cert-file %q\n"+
				"tls-auth-clients no\ntls-replication yes\nrequirepass PASSWORD\nmasterauth PASSWORD\nmaxmemory 100mb\nmaxmemory-policy volatile-lru\n%s",
				port, dir, filepath.Join(r.dir, certs.CertFile), filepath.Join(r.dir, certs.KeyFile), filepath.Join(r.dir, certs.CAFile), r.blocks["conf"][0]+role)
		}, redis.DialUseTLS(true), redis.DialTLSConfig(authority.Client), redis.DialPassword("PASSWORD"))
		require.NoError(t, startErr)
		return s
	}
	server := hosted("")
	replica := hosted("replicaof " + strings.Replace(server.Addr(), ":", " ", 1))
	r.local = strings.NewReplacer("redis.example.com:6379", server.Addr())

	r.follow(verdict{NodeLoss: "unknown", Restart: "yes", Failover: "unknown", Flush: "yes", FullMemory: "yes"})
	quick := readRecipe(t, manual.QuickRecipe)
	quick.dir, quick.local = r.dir, r.local
	quick.requireAdvice("unset REDLOCK_{TTL,OUTAGE_TOLERANCE}")

	require.NoError(t, replica.Kill()) // "Verifying a setup" also holds without replicas.
	_, err = server.Do("CONFIG", "SET", "repl-backlog-ttl", 1)
	require.NoError(t, err) // Otherwise check would expect the replica back for an hour.
	assert.EventuallyWithT(t, func(c *assert.CollectT) {
		printed, err := r.shell("unset REDLOCK_TTL; redlock check --prepare") // The end of the backlog changes the replication id, which needs a pause.
		require.NoError(c, err, printed)
		assert.Regexp(c, `0 errors, 0 warnings, 0 infos(?s:.*)loss of a server +no\n(  one holder at a time .* yes\n){4}assumes `, printed)
	}, time.Minute+eventually, time.Second)
}

func TestTheRecipeForSentinelsWorks(t *testing.T) {
	t.Parallel()
	r := readRecipe(t, manual.SentinelsRecipe)
	r.startSentinels()
	r.follow(verdict{NodeLoss: "unknown", Restart: "yes", Failover: "yes", Flush: "yes", FullMemory: "yes"})
}

// startSentinels returns the master and its replicas, and their Sentinels.
func (r *recipe) startSentinels() (data, sentinels []*servers.Server) {
	t, lab := r.t, r.lab
	master, err := lab.Server(r.settings()...)
	require.NoError(t, err)
	data = append(data, master)
	for range 2 {
		replica, err := lab.Replica(master, r.settings()...)
		require.NoError(t, err)
		data = append(data, replica)
	}
	// The lab writes the line that names the master.
	const monitor = "sentinel monitor mymaster 10.0.0.1 6379 2\n"
	require.Contains(t, r.blocks["conf"][1], monitor)
	settings := strings.Split(strings.Replace(r.blocks["conf"][1], monitor, "", 1), "\n")
	sentinels = make([]*servers.Server, 3)
	for i := range sentinels {
		sentinels[i], err = lab.Sentinel("mymaster", master.Addr(), 2, settings...)
		require.NoError(t, err)
	}
	r.local = numbered("sentinel", servers.Addrs(sentinels))
	return data, sentinels
}

func TestTheRecipeForAClusterWorks(t *testing.T) {
	t.Parallel()
	r := readRecipe(t, manual.ClusterRecipe)
	r.startCluster()
	r.follow(verdict{NodeLoss: "unknown", Restart: "yes", Failover: "yes", Flush: "yes", FullMemory: "yes"})
}

func (r *recipe) startCluster() *servers.Cluster {
	cluster, err := r.lab.Cluster(3, 1, r.settings()...)
	require.NoError(r.t, err)
	r.local = numbered("member", cluster.Addrs())
	return cluster
}

func TestTheRecipeForThreeServersWorksAlsoWithOneDown(t *testing.T) {
	t.Parallel()
	r := readRecipe(t, manual.QuorumRecipe)
	three := r.startThree()
	out, err := r.shell(manual.AwaitingThePause.Text(t))
	require.NoError(t, err, out)
	r.use(verdict{NodeLoss: "yes", Restart: "yes", Failover: "yes", Flush: "yes", FullMemory: "yes"})

	require.NoError(t, three[0].Kill())
	out, err = r.shell("./program")
	require.NoError(t, err, out)
}

func (r *recipe) startThree() []*servers.Server {
	three := make([]*servers.Server, 3)
	for i := range three {
		var err error
		three[i], err = r.lab.Server(r.settings()...)
		require.NoError(r.t, err)
	}
	r.local = strings.NewReplacer("lock1:6379", three[0].Addr(), "lock2:6379", three[1].Addr(), "lock3:6379", three[2].Addr())
	return three
}

// numbered replaces the host names host1 to host3.
func numbered(host string, addrs []string) *strings.Replacer {
	return strings.NewReplacer(host+"1", addrs[0], host+"2", addrs[1], host+"3", addrs[2])
}

func readRecipe(t *testing.T, section manual.Section) *recipe {
	t.Helper()
	r := &recipe{t: t, dir: t.TempDir(), lab: servers.For(t), blocks: section.Blocks(t)}
	r.lab.Untuned = true
	if r.blocks["conf"] == nil { // The page for three servers has its redis.conf in another section.
		r.blocks["conf"] = []string{manual.ServerLines.Text(t)}
	}
	return r
}

// settings returns the lines of the recipe's redis.conf.
func (r *recipe) settings() []string { return strings.Split(r.blocks["conf"][0], "\n") }

// requireAdvice requires that check prints the recipe's variables, after a line that takes some of them away.
func (r *recipe) requireAdvice(forget string) {
	_, want, _ := strings.Cut(r.blocks["sh"][0], "\n")      // The first line has the nodes.
	require.EventuallyWithT(r.t, func(c *assert.CollectT) { // New servers need some seconds to find each other.
		out, _ := r.shell(forget + "; redlock check")
		assert.Equal(c, want, strings.Join(regexp.MustCompile(`(?m)^export .*\n`).FindAllString(out, -1), ""), out)
	}, 2*eventually, time.Second)
}

// follow has check advise the recipe's variables on its new servers, and then uses them.
func (r *recipe) follow(want verdict) {
	r.requireAdvice("unset REDLOCK_{TTL,OUTAGE_TOLERANCE}")
	r.use(want)
}

// use runs the recipe's program, and checks the servers with the recipe's variables.
func (r *recipe) use(want verdict) {
	t := r.t
	r.buildProgram()
	out, err := r.shell("./program")
	require.NoError(t, err, out)
	assert.Contains(t, out, "account:42: held by", "the command sees the program's lock")

	// New Sentinels need some seconds to find each other, and a busy machine can cause a passing warning.
	var report struct {
		Worst   string  `json:"worst"`
		Verdict verdict `json:"verdict"`
	}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		out, err := r.shell("redlock check --strict --json")
		require.Equal(c, want.Failover == "yes", err == nil, out)
		require.NoError(c, json.Unmarshal([]byte(out), &report))
		assert.Contains(c, []string{"ok", "info"}, report.Worst, out)
		assert.Equal(c, want, report.Verdict)
	}, 2*eventually, time.Second)
}

// buildProgram builds the README's program with its call of NewFromEnv. Its work is to inspect its own lock, and to wait for the end of its input.
func (r *recipe) buildProgram() {
	readme := manual.TakeALock.Text(r.t)
	parts := regexp.MustCompile("(?s)```go\n(.*?)\tlocker, err := .*?(\tif err != nil.*?)\t\tlog.Print.*?return nil(.*?)```").FindStringSubmatch(readme)
	require.NotNil(r.t, parts, "the README has no program")
	fromEnv := regexp.MustCompile(`\tlocker, err := redlock.NewFromEnv.*\n`).FindString(readme)
	source := strings.Replace(parts[1], `"log"`, `"log"; "os"; "os/exec"`, 1) + fromEnv + parts[2] + `
		work := exec.CommandContext(ctx, "sh", "-c", "redlock inspect account:42 && exec cat")
		work.Stdin, work.Stdout, work.Stderr = os.Stdin, os.Stdout, os.Stderr
		return work.Run()` + parts[3]
	compile(r.t, source, filepath.Join(r.dir, "program"))
}

// shell runs a line after the recipe's exports.
func (r *recipe) shell(line string) (output string, err error) {
	shell := r.command(line)
	shell.Env = append(shell.Env, "REDLOCK_NODE_TIMEOUT=3s") // The machine may be busy.
	out, err := shell.CombinedOutput()
	return string(out), err
}

func (r *recipe) command(line string) *exec.Cmd {
	path, err := command()
	require.NoError(r.t, err)
	shell := exec.CommandContext(r.t.Context(), "bash", "-e", "-c", r.local.Replace(r.blocks["sh"][0])+line)
	shell.Dir = r.dir
	shell.Env = []string{"PATH=" + filepath.Dir(path) + ":" + os.Getenv("PATH"), "SSL_CERT_FILE=" + filepath.Join(r.dir, certs.CAFile)}
	return shell
}
