package main

import (
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/certs"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// startStrictTLS returns the address of a server that has a private CA, and wants a client certificate.
func startStrictTLS(t *testing.T) string {
	t.Helper()
	ca, err := certs.New("127.0.0.1")
	require.NoError(t, err)
	pair, err := tls.X509KeyPair(ca.Files[certs.CertFile], ca.Files[certs.KeyFile])
	require.NoError(t, err)
	config := &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert}
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var serving sync.WaitGroup
	t.Cleanup(func() {
		assert.NoError(t, listener.Close())
		serving.Wait()
	})
	serving.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			serving.Go(func() {
				defer conn.Close()
				assert.Error(t, tls.Server(conn, config).HandshakeContext(t.Context()))
			})
		}
	})
	return listener.Addr().String()
}

func TestRunCheckAndNewFromEnvGiveTheSameHint(t *testing.T) {
	node, strict := redlocktest.Start(t, 1).Node(0), startStrictTLS(t)
	node.SetError("WRONGPASS invalid username-password pair or user is disabled.", "AUTH")
	file := filepath.Join(t.TempDir(), "password")
	require.NoError(t, os.WriteFile(file, []byte("hunter2 \n"), 0o600))
	for _, test := range []struct{ nodes, variables, want string }{
		{node.Addr(), "PASSWORD=hunter2\n", "line breaks.* in REDLOCK_PASSWORD are part of the password"},
		{node.Addr(), "PASSWORD_FILE=" + file, "spaces.* REDLOCK_PASSWORD_FILE are part of the password"},
		{node.Addr(), `PASSWORD=hunter2;USER="ann"`, "quotes.* REDLOCK_USER gives the user"},
		{"redis://:$hunter2@" + node.Addr(), "", "REDLOCK_NODES, where variables are not expanded"},
		{"redis://:hunter2%41@" + node.Addr(), "", "REDLOCK_NODES, .* %25"},
		{"redis://ann@" + node.Addr(), "PASSWORD=hunter2", "REDLOCK_PASSWORD is ignored.* REDLOCK_USER"},
		{"unix:///nonexistent/$NAME", "", "REDLOCK_NODES .*nothing has expanded"},
		{redlocktest.Start(t, 1).Addrs()[0], "PREVIOUS_PASSWORD=hunter2;PREVIOUS_NODES=" + node.Addr(), "in REDLOCK_PREVIOUS_PASSWORD are"},
		{"rediss://" + strict, "", "see (--tls-ca|REDLOCK_TLS_CA)"},
		{node.Addr(), "PREVIOUS_NODES=rediss://" + strict, "see (--previous-tls-ca|REDLOCK_PREVIOUS_TLS_CA)"},
		{strict, "TLS_SERVER_NAME=locks;PREVIOUS_NODES=" + startStrictTLS(t), "both lists.* REDLOCK_PREVIOUS_TLS_SERVER_NAME"},
		{strict, "TLS_INSECURE=true", "see (--tls-cert|REDLOCK_TLS_CERT)"},
		{"rediss+sentinel://" + strict + "/name", "TLS_INSECURE=true", "see (--tls-cert|REDLOCK_TLS_CERT)"},
		{"redis+sentinel://" + node.Addr() + "/name?sentinel_password=x", "PASSWORD=hunter2", `disabled. \(check the Sentinels' login`},
		{"redis+sentinel://" + node.Addr() + "/name?sentinel_password=hunter2+", "", "Sentinels' login.* %2B"},
	} {
		env := []string{slowMachine, "REDLOCK_NODES=" + test.nodes}
		for entry := range strings.FieldsFuncSeq(test.variables, func(r rune) bool { return r == ';' }) {
			env = append(env, "REDLOCK_"+entry)
		}
		_, _, ofRun := program(t.Context(), env, "run", "--try", "job", "--", os.Args[0])
		_, ofCheck, _ := program(t.Context(), env, "check")
		restore := setenv(env)
		l, err := redlock.NewFromEnv()
		restore()
		require.NoError(t, err)
		_, err = l.TryAcquire(t.Context(), "job")
		require.NoError(t, l.Close())
		require.Error(t, err)
		for _, said := range []string{ofRun, ofCheck, err.Error()} {
			assert.Regexp(t, test.want, strings.Join(strings.Fields(said), " "))
			assert.NotContains(t, said, "hunter2")
		}
	}
}

func TestCheckNamesARefusalBehindAClustersDeadFirstAddress(t *testing.T) {
	c := redlocktest.Start(t, 2)
	c.Node(0).Stop()
	c.Node(1).SetError("WRONGPASS invalid password", "AUTH")
	env := []string{"REDLOCK_NODES=redis+cluster://:wrong@" + strings.Join(c.Addrs(), ","), "REDLOCK_NODE_TIMEOUT=10s"}
	_, report, _ := program(t.Context(), env, "check")
	assert.Regexp(t, `error: reach\n.*WRONGPASS`, report)
}
