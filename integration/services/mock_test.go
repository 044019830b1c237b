package services

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// A mock is a proxy that differs from the real servers behind it as a service is documented to. It
// sends each command to the server of its first key, or without a key to the first server.
type mock struct {
	unknown      []string          // commands that it does not have
	notInScripts []string          // commands that scripts may not call
	info         map[string]string // replaces fields of INFO; an empty value removes one
	needsKey     bool              // a script without keys is refused
	declaredKeys bool              // a script can use only the keys in KEYS
	oneSlot      bool              // the keys of a command must share a slot
	noUsers      bool              // AUTH takes a password only
	outlives     bool              // a client's connection survives a restart of the servers
	joinsPages   bool              // SCAN goes to all servers, and their replies are concatenated
	countsFirst  bool              // it refuses commands as makeRequest does in an older Envoy's command_splitter_impl.cc
}

func (m *mock) start(t *testing.T, behind []*servers.Server) string {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", loopback+":0")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	var wg sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		_ = listener.Close()
		wg.Wait()
	})
	wg.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			context.AfterFunc(ctx, func() { _ = conn.Close() })
			p := &peer{mock: m, client: conn, addrs: servers.Addrs(behind), conns: make(map[int]redis.Conn)}
			wg.Go(p.serve)
		}
	})
	return listener.Addr().String()
}

// A peer serves one connection to a mock.
type peer struct {
	*mock
	client   net.Conn
	addrs    []string
	conns    map[int]redis.Conn // by index in addrs
	loggedIn bool
}

func (p *peer) serve() {
	var relays sync.WaitGroup
	defer func() {
		_ = p.client.Close()
		for _, conn := range p.conns {
			_ = conn.Close()
		}
		relays.Wait()
	}()
	in, subscribed := redis.NewConn(p.client, 0, 0), false
	for {
		words, err := redis.Strings(in.Receive())
		if err != nil {
			return
		}
		command, args := strings.ToUpper(words[0]), words[1:]
		if subscribed {
			for _, conn := range p.conns {
				// The relay notices a broken connection.
				_, _ = conn.Send(command, redis.Args{}.AddFlat(args)...), conn.Flush()
			}
			continue
		}
		reply := p.answer(command, args)
		p.write(reply)
		if _, ok := reply.([]any); ok && command == "SUBSCRIBE" {
			subscribed = true
			for shard, conn := range p.conns {
				relays.Go(func() { p.relay(conn, shard == 0) })
			}
		}
	}
}

// relay forwards a server's published messages, and also its replies if all is set.
func (p *peer) relay(conn redis.Conn, all bool) {
	for reply, err := conn.Receive(); err == nil; reply, err = conn.Receive() {
		if words, _ := redis.Strings(reply, nil); all || slices.Index(words, "message") == 0 {
			p.write(reply)
		}
	}
	_ = p.client.Close()
}

func (p *peer) answer(command string, args []string) any {
	switch {
	case command == "AUTH":
		return p.login(args)
	case !p.loggedIn:
		return redis.Error("NOAUTH Authentication required.")
	case p.countsFirst && len(args) == 0 && command != "PING":
		return redis.Error("invalid request")
	case p.countsFirst && slices.Contains(p.unknown, command):
		return redis.Error("unsupported command '" + command + "'")
	case slices.Contains(p.unknown, command):
		return redis.Error("ERR unknown command '" + command + "'")
	}
	switch command {
	case "EVAL", "EVALSHA":
		n, _ := strconv.Atoi(args[1])
		if n == 0 && p.needsKey {
			return redis.Error("ERR a script needs a key")
		}
		if command == "EVAL" {
			args[0] = p.restrict(args[0])
		}
		return p.route(args[2:2+n], command, args)
	case "SCRIPT":
		if strings.EqualFold(args[0], "LOAD") {
			args[1] = p.restrict(args[1])
		}
		return p.broadcast(command, args)
	case "SUBSCRIBE":
		return p.broadcast(command, args)
	case "INFO":
		return p.editInfo(p.send(0, command, args))
	case "SCAN":
		return p.scan(args)
	case "CLUSTER":
		return p.describeCluster(args)
	}
	keys, _ := redis.Strings(p.send(0, "COMMAND", append([]string{"GETKEYS", command}, args...)), nil)
	return p.route(keys, command, args)
}

// describeCluster shows the mock in place of its only server, whose address would lead the client past it.
func (p *peer) describeCluster(args []string) any {
	self, _ := p.client.LocalAddr().(*net.TCPAddr)
	switch reply := p.send(0, "CLUSTER", args).(type) {
	case []any:
		return []any{[]any{int64(0), int64(16383), []any{[]byte(loopback), int64(self.Port), p.send(0, "CLUSTER", []string{"MYID"})}}}
	case []byte:
		return regexp.MustCompile(`:\d+@`).ReplaceAll(reply, fmt.Appendf(nil, ":%d@", self.Port))
	default:
		return reply
	}
}

func (p *peer) login(args []string) any {
	if p.noUsers && len(args) != 1 {
		return redis.Error("ERR wrong number of arguments")
	}
	if args[len(args)-1] != password {
		return redis.Error("WRONGPASS invalid username-password pair")
	}
	p.loggedIn = true
	return "OK"
}

func (p *peer) route(keys []string, command string, args []string) any {
	slot := 0
	for i, key := range keys {
		if i == 0 {
			slot = slots.Of(key)
		} else if p.oneSlot && slots.Of(key) != slot {
			return redis.Error("CROSSSLOT Keys in request don't hash to the same slot")
		}
	}
	return p.send(slot%len(p.addrs), command, args)
}

func (p *peer) broadcast(command string, args []string) (reply any) {
	for shard := range p.addrs {
		reply = p.send(shard, command, args)
	}
	return reply
}

// scan visits the servers in turn. Its cursor combines a server's index and that server's cursor.
func (p *peer) scan(args []string) any {
	if p.joinsPages {
		var joined []any
		for shard := range p.addrs {
			page, _ := p.send(shard, "SCAN", args).([]any)
			joined = append(joined, page...)
		}
		return joined
	}
	cursor, _ := strconv.Atoi(args[0])
	n := len(p.addrs)
	shard := cursor % n
	args[0] = strconv.Itoa(cursor / n)
	reply := p.send(shard, "SCAN", args)
	if page, ok := reply.([]any); ok {
		next, _ := redis.Int(page[0], nil)
		if next == 0 {
			shard = (shard + 1) % n
		}
		page[0] = []byte(strconv.Itoa(next*n + shard))
	}
	return reply
}

func (p *peer) send(shard int, command string, args []string) any {
	for range 2 {
		if p.conns[shard] == nil {
			conn, err := redis.Dial("tcp", p.addrs[shard], redis.DialPassword(password))
			if err != nil {
				break
			}
			p.conns[shard] = conn
		}
		// An error reply is also returned as the value.
		if reply, _ := p.conns[shard].Do(command, redis.Args{}.AddFlat(args)...); p.conns[shard].Err() == nil {
			return reply
		}
		delete(p.conns, shard)
		if !p.outlives {
			break
		}
	}
	if !p.outlives {
		_ = p.client.Close()
	}
	return redis.Error("ERR upstream failure")
}

// restrict makes a script enforce notInScripts and declaredKeys on itself, and hides the
// replication id from it if info removes that field.
func (m *mock) restrict(script string) string {
	id, edited := m.info["master_replid"]
	return fmt.Sprintf(`local redis = (function(real, denied, strict, no_id)
  local declared, keyless = {}, {TIME=1, PUBLISH=1, PUBSUB=1, SCAN=1, INFO=1}
  for _, key in ipairs(KEYS) do declared[key] = true end
  local function try(command, ...)
    if denied:find(' ' .. command .. ' ') then return {err = 'ERR command not allowed from script'} end
    if strict and not (keyless[command] or declared[(...)]) then return {err = 'ERR undeclared key'} end
    if no_id and command == 'INFO' then return (real.call(command, ...):gsub('master_replid:', '')) end
    return real.pcall(command, ...)
  end
  local function call(...)
    local reply = try(...)
    if type(reply) == 'table' and reply.err then error(reply) end
    return reply
  end
  return setmetatable({pcall = try, call = call}, {__index = real})
end)(redis, ' %s ', %t, %t)
%s`, strings.Join(m.notInScripts, " "), m.declaredKeys, edited && id == "", script)
}

func (m *mock) editInfo(reply any) any {
	text, ok := reply.([]byte)
	if !ok {
		return reply
	}
	for field, value := range m.info {
		var line []byte
		if value != "" {
			line = []byte(field + ":" + value + "\r\n")
		}
		text = regexp.MustCompile(`(?m)^`+field+`:.*\n`).ReplaceAll(text, line)
	}
	return text
}

// write sends a reply in one piece, so that those of concurrent relays do not interleave.
func (p *peer) write(reply any) { _, _ = p.client.Write(appendReply(nil, reply)) }

func appendReply(b []byte, reply any) []byte {
	switch r := reply.(type) {
	case redis.Error:
		return fmt.Appendf(b, "-%s\r\n", r)
	case string:
		return fmt.Appendf(b, "+%s\r\n", r)
	case int64:
		return fmt.Appendf(b, ":%d\r\n", r)
	case []byte:
		return fmt.Appendf(b, "$%d\r\n%s\r\n", len(r), r)
	case []any:
		b = fmt.Appendf(b, "*%d\r\n", len(r))
		for _, element := range r {
			b = appendReply(b, element)
		}
		return b
	}
	return append(b, "$-1\r\n"...)
}
