package integration_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
	"github.com/redquorum/go-redlock/internal/testkit/manual"
	"github.com/redquorum/go-redlock/internal/testkit/port"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

// composeCommands are both in use: the plugin, and docker-compose 1.29, which many distributions still have.
var composeCommands = [][]string{{"docker", "compose"}, {"docker-compose"}}

// TestTheComposeFileRunsTheQuickStart starts the file that users are told to start, with what they have to start
// it, and runs examples/quickstart and the README's first steps on it.
func TestTheComposeFileRunsTheQuickStart(t *testing.T) {
	t.Parallel()
	image := nodes.Image(t)
	if image == "" {
		t.Skip("the nodes of this run are not containers")
	}
	root, err := filepath.Abs("..")
	require.NoError(t, err)
	found := false
	for _, command := range composeCommands {
		name := strings.Join(command, " ")
		if err := exec.CommandContext(t.Context(), command[0], append(command[1:], "version")...).Run(); err != nil {
			t.Logf("there is no %s here: %v", name, err)
			continue
		}
		found = true
		t.Run(name, func(t *testing.T) { runQuickStart(t, root, command, image) })
	}
	if !found && os.Getenv("TEST_REDLOCK_BACKEND") != string(nodes.Container) {
		t.Skip("there is neither docker compose nor docker-compose, and nobody demanded containers")
	}
	require.True(t, found, "containers are demanded, and there is neither docker compose nor docker-compose")
}

func runQuickStart(t *testing.T, root string, command []string, image string) {
	project := fmt.Sprintf("go-redlock-test-%d", os.Getpid())
	env := append(os.Environ(), "REDIS_IMAGE="+image, "COMPOSE_PROJECT_NAME="+project, "COMPOSE="+strings.Join(command, " "))
	var addrs []string
	for i := range 5 {
		number, err := port.Reserve("127.0.0.1")
		require.NoError(t, err)
		env = append(env, fmt.Sprintf("NODE_PORT_%d=%d", i+1, number))
		addrs = append(addrs, "127.0.0.1:"+strconv.Itoa(number))
	}
	compose := func(target string) (string, error) {
		// Not the test's context: it is over when the cleanup runs.
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute) //nolint:usetesting // see above
		defer cancel()
		cmd := exec.CommandContext(ctx, "make", "-C", root, target)
		cmd.Env = env
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	down := func() {
		out, err := compose("down")
		assert.NoError(t, err, out)
	}
	t.Cleanup(down)

	out, err := compose("up")
	require.NoError(t, err, out)
	for _, addr := range addrs {
		require.Eventually(t, func() bool { return answers(addr) }, eventually, 50*time.Millisecond, "node at %s", addr)
	}

	quickstart := exec.CommandContext(t.Context(), "go", "run", "./quickstart")
	quickstart.Dir = filepath.Join(root, "examples")
	quickstart.Env = append(os.Environ(), "REDLOCK_NODES="+strings.Join(addrs, ","))
	said, err := quickstart.CombinedOutput()
	require.NoError(t, err, string(said))
	assert.Contains(t, string(said), `holds "quickstart"`)
	requireFit(t, addrs)
	for _, addr := range addrs {
		require.Eventually(t, func() bool {
			size, err := ask(addr, "DBSIZE")
			return err == nil && size == int64(1) // The guard's marker stays.
		}, eventually, 10*time.Millisecond, "a key is left on %s", addr)
	}

	followTheREADME(t, root, env, addrs)

	down()
	for _, addr := range addrs {
		assert.False(t, answers(addr), "the node at %s is still there", addr)
	}
}

// requireFit requires that Check finds nothing to improve, once the pause of the last node is over.
func requireFit(t *testing.T, addrs []string) {
	t.Helper()
	a, err := admin.New(addrs, redlock.WithNodeTimeout(eventually)) // a healthy node may be slow on a busy machine
	require.NoError(t, err)
	defer func() { assert.NoError(t, a.Close()) }()

	require.EventuallyWithT(t, func(c *assert.CollectT) {
		report, err := a.Check(t.Context())
		require.NoError(c, err)
		assert.Equal(c, admin.LevelOK, report.Worst(), "%v", report.Findings)
	}, eventually, 200*time.Millisecond)
}

// composeAddr returns the address that the manual gives for a node of docker-compose.yml.
func composeAddr(node int) string { return fmt.Sprint("localhost:", 6381+node) }

// followTheREADME runs the blocks of "Take a lock" in one shell, with other ports and another folder.
func followTheREADME(t *testing.T, root string, env, addrs []string) {
	section := strings.ReplaceAll(manual.TakeALock.Text(t), "../hello", filepath.Join(t.TempDir(), "hello"))
	for i, addr := range addrs {
		section = strings.ReplaceAll(section, composeAddr(i), addr)
	}
	var script strings.Builder
	script.WriteString("unset $(compgen -v REDLOCK_ | grep -v _PORT_); export REDLOCK_NODE_TIMEOUT=3s\n") // The machine may be busy.
	for _, match := range manual.CodeBlock.FindAllStringSubmatch(section, -1) {
		language, code := match[1], match[2]
		if strings.HasPrefix(code, "package main") {
			code = "cat >main.go <<'END'\n" + code + "END\n"
		} else if language == "go" {
			continue // TestTheFirstPagesWorkInOneShellOnNewServers puts such lines into the program.
		}
		script.WriteString(code)
	}
	shell := exec.CommandContext(t.Context(), "bash", "-e", "-c", script.String())
	shell.Dir = root
	shell.Env = env
	out, err := shell.CombinedOutput()
	require.NoError(t, err, string(out))
	assert.Regexp(t, `(?s)(holding the lock.*){2}account:42: held by \S+ on 2 of 3 nodes`, string(out))
}

// ask sends one command to a node that is not of package nodes.
func ask(addr, command string) (any, error) {
	const timeLimit = 2 * time.Second
	conn, err := redis.Dial("tcp", addr, redis.DialConnectTimeout(timeLimit), redis.DialReadTimeout(timeLimit))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.Do(command)
}

func answers(addr string) bool {
	_, err := ask(addr, "PING")
	return err == nil
}
