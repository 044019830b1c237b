//go:build linux

package integration_test

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/certs"
	"github.com/redquorum/go-redlock/internal/testkit/manual"
	"github.com/redquorum/go-redlock/internal/testkit/port"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

func TestTheManualTurnsTLSOnUnderAHeldLock(t *testing.T) {
	t.Parallel()
	f := &fleet{recipe: readRecipe(t, manual.QuorumRecipe)}
	three := f.startThree()
	open, secure, closeOld := f.stepsForTLS(three)
	secure = strings.TrimSuffix(secure, "redlock check\n")
	awaitPause := manual.AwaitingThePause.Text(t)
	f.operate(awaitPause)
	f.handOver("", "redlock run")

	t.Log("both ports are open, also after a restart, and the deployment is rolled back once")
	f.operate(open)
	f.operate(secure + "redlock check")
	require.NoError(t, three[0].Restart())
	f.operate(secure + awaitPause)
	f.handOver(secure, "redlock run")
	f.handOver("", "redlock run")
	f.handOver(secure, "redlock run")

	t.Log("the old port is closed")
	fields, err := three[0].Info()
	require.NoError(t, err)
	f.operate("unset REDISCLI_AUTH\n" + closeOld) // A whole deployment later, the shell is a new one.
	for _, s := range three {
		_, err = s.Do("PING")
		require.ErrorContains(t, err, "connection refused")
	}
	saved, err := os.ReadFile(fields["config_file"])
	require.NoError(t, err)
	assert.Contains(t, string(saved), "\nport 0\n")

	time.Sleep(f.ttl()) // No lock lasts this long without a renewal.
	f.handOver(secure, "redlock run")
	f.holder.finish()
}

// stepsForTLS writes the certificates, and returns the blocks of the page. The servers differ in their
// ports instead of their names, so $server is the plain port, and the array tls has the other one.
func (f *fleet) stepsForTLS(three []*servers.Server) (open, secure, closeOld string) {
	authority, err := certs.New("127.0.0.1")
	require.NoError(f.t, err)
	f.write("ca.crt", string(authority.Files[certs.CAFile]))
	f.write("server.crt", string(authority.Files[certs.CertFile]))
	f.write("server.key", string(authority.Files[certs.KeyFile]))

	var ports string
	replacements := []string{"/etc/redlock", f.dir, "-h $server -p 6380", "-e -p ${tls[$server]}", "-h $server", "-e -p $server", " 6380", " ${tls[$server]}"}
	for i, s := range three {
		host, plainPort, err := net.SplitHostPort(s.Addr())
		require.NoError(f.t, err)
		tlsPort, err := port.Reserve(host)
		require.NoError(f.t, err)
		tlsAddr := net.JoinHostPort(host, strconv.Itoa(tlsPort))
		f.t.Cleanup(func() { port.Release(tlsAddr) })

		name := fmt.Sprint("lock", i+1)
		replacements = append(replacements, name+":6380", tlsAddr, name, plainPort)
		ports += fmt.Sprintf("tls[%s]=%d\n", plainPort, tlsPort)
	}

	local, blocks := strings.NewReplacer(replacements...), manual.TurningTLSOn.Blocks(f.t)["sh"]
	return ports + local.Replace(blocks[0]), local.Replace(blocks[1]), ports + local.Replace(blocks[2])
}
