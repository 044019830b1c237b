//go:build linux

package integration_test

import (
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// The commands run in the order of the page, while a process holds a lock.
func TestTheManualReplacesAMasterAndChangesItsPasswordUnderHeldLocks(t *testing.T) {
	t.Parallel()
	f := &fleet{recipe: readRecipe(t, "One Redis")}
	settings := append(f.settings(), "requirepass PASSWORD", "masterauth PASSWORD")
	group, err := f.lab.Group("", 1, 0, settings...)
	require.NoError(t, err)
	successor, err := f.lab.Server(settings...)
	require.NoError(t, err)
	address := proxy.Front(t, []string{group.Master.Addr()})[0]
	f.local = strings.NewReplacer("rediss://:PASSWORD@redis.example.com:6379", address.Addr())
	const oldPassword, newPassword = "export REDLOCK_PASSWORD=PASSWORD\n", "export REDLOCK_PASSWORD=NEW\n"
	f.handOver(oldPassword, "redlock run")

	t.Log("the master is replaced")
	steps := choreSteps(t, "Replacing a master at the same address", group.Master, group.Replicas[0], successor)
	require.Len(t, steps, 3)
	f.operate(steps[0] + steps[1])
	address.Retarget(successor.Addr())
	f.operate(steps[2])
	require.NoError(t, group.Master.Stop())

	t.Log("the password is changed during the pause, which outlasts any lock that is not renewed")
	steps = choreSteps(t, "Changing the password", successor, group.Replicas[0])
	require.Len(t, steps, 2)
	f.operate(steps[0])
	f.handOver(newPassword, "redlock run")
	f.operate(steps[1])
	_, err = successor.Do("PING")
	require.ErrorContains(t, err, "WRONGPASS")
	time.Sleep(f.duration("TTL"))
	f.holder.finish()
}

// choreSteps returns the shell blocks of a section of docs/operations.md, without those for Sentinels.
// The servers take the places of 10.0.0.1 and the following addresses, and differ in their ports instead.
func choreSteps(t *testing.T, heading string, hosts ...*servers.Server) []string {
	t.Helper()
	replacements := []string{"redis-cli -h", "redis-cli -e -p"}
	for i, s := range hosts {
		host, port, err := net.SplitHostPort(s.Addr())
		require.NoError(t, err)
		ip := net.IPv4(10, 0, 0, byte(i+1)).String()
		replacements = append(replacements, ip+" 6379", host+" "+port, ip, port)
	}
	steps := slices.DeleteFunc(blocksOf(t, "operations.md", heading)["sh"], func(step string) bool {
		return strings.Contains(step, "SENTINEL")
	})
	for i, step := range steps {
		steps[i] = strings.NewReplacer(replacements...).Replace(step)
	}
	return steps
}

// operate runs commands in a shell that has the login of the page's earlier steps.
func (f *fleet) operate(commands string) {
	out, err := f.shell("export REDISCLI_AUTH=PASSWORD\n" + commands)
	require.NoError(f.t, err, "%s\n%s", commands, out)
}
