//go:build linux

package integration_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/manual"
)

// The program calls Mutex.Lock, and begins on the real redsync.
func TestTheManualLeadsAUserOfRedsyncToThreeServers(t *testing.T) {
	t.Parallel()
	f, three, _ := newMovingFleet(t)
	u := newUser(f, manual.ToThreeServers)
	u.write("main.go", u.template("mutexes.go.txt"))
	u.run(`go mod edit -replace github.com/redquorum/go-redlock/adapters/redsync="$clone"/adapters/redsync`)
	getRedsync := u.snippet(manual.GettingRedsync)
	u.run(getRedsync + "go build -o old && git init --quiet && git add main.go")
	f.awaitMove()

	t.Log("the program changes to the adapter")
	u.run(u.snippet(manual.ChangeOfImports))
	adapted, err := os.ReadFile(filepath.Join(u.dir, "main.go"))
	require.NoError(t, err)
	writeProgram := func(lines string) {
		u.write("main.go", strings.Replace(string(adapted), "rs := redsync.New(goredis.NewPool(client))", lines, 1))
	}
	moving := u.snippet(manual.MovingAdapter)
	writeProgram(moving)

	t.Log("its test passes, and finds a prefix that only the old code has")
	test := strings.NewReplacer("// IMPORTS", u.snippet(manual.ImportsOfRedsync), "// TEST", u.snippet(manual.TestOfMutexes))
	u.write("main_test.go", test.Replace(u.template("mutexes_test.go.txt")))
	u.run(getRedsync + "go build -o moving && go test -c -o shop.test && ./shop.test")

	out, err := u.shellFor("OLD_PREFIX=app: ./shop.test").CombinedOutput()
	require.Error(t, err, string(out))
	assert.Contains(t, string(out), "the old code got a lock that the new code held")

	t.Log("it is deployed twice")
	writeProgram(strings.Replace(moving, ", redlock.WithPrevious(old)", "", 1))
	u.run("go build -o moved")
	for _, program := range []string{"./old", "./moving", "./moved", "./moving", "./old"} {
		f.handOver("", program)
	}
	f.holder.finish()

	require.NoError(t, three[0].Kill())
	assert.Contains(t, u.run("./moved order:1 -- sleep 1"), "node failed")
}
