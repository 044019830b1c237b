package services

import (
	"fmt"
	"net"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
	"github.com/redquorum/go-redlock/internal/testkit/port"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

func haproxy(t *testing.T, behind []*servers.Server) string {
	t.Helper()
	addr := net.JoinHostPort(loopback, freePort(t))
	config := fmt.Sprintf(`global
  maxconn 200
listen redis
  mode tcp
  timeout connect 5s
  timeout client 1m
  timeout server 1m
  bind %s
  server master %s
`, addr, behind[0].Addr())
	nodes.ProxyProgram{Name: "haproxy", Args: []string{"-db", "-f"}, Config: config, Addr: addr, Password: password}.Run(t)
	return addr
}

func twemproxy(t *testing.T, behind []*servers.Server) string {
	t.Helper()
	addr := net.JoinHostPort(loopback, freePort(t))
	config := fmt.Sprintf(`locks:
  listen: %s
  redis: true
  redis_auth: %s
  distribution: modula
  servers:
    - %s:1 first
    - %s:1 second
`, addr, password, behind[0].Addr(), behind[1].Addr())
	args := []string{"-a", loopback, "-s", freePort(t), "-c"}
	nodes.ProxyProgram{Name: "nutcracker", Args: args, Config: config, Addr: addr, Password: password}.Run(t)
	return addr
}

func freePort(t *testing.T) string {
	t.Helper()
	number, err := port.Reserve(loopback)
	require.NoError(t, err)
	return strconv.Itoa(number)
}
