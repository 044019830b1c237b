package servers

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/testkit/port"
)

// A Server is a server or a Sentinel. It keeps its address and its files across restarts.
type Server struct {
	*Process
	port     int
	dir      string
	flags    []string
	password string
}

// Server starts a server and waits until it answers. Each setting is a line of redis.conf; without
// any, it saves nothing. After "requirepass word", the Server's own methods use that password.
func (l *Lab) Server(settings ...string) (*Server, error) {
	return l.start(append([]string{`save ""`, "repl-diskless-sync-delay 0"}, settings...))
}

// ServerFrom starts a server from a configuration file, of which it overrides only the address and
// the directory.
func (l *Lab) ServerFrom(file string) (*Server, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return l.start(strings.Split(string(text), "\n"))
}

func (l *Lab) start(settings []string, flags ...string) (*Server, error) {
	dir, err := os.MkdirTemp("", "redlock-server-")
	if err != nil {
		return nil, err
	}
	s := &Server{dir: dir, flags: flags}
	for _, line := range settings {
		if password, ok := strings.CutPrefix(line, "requirepass "); ok {
			s.password = password
		}
	}
	err = port.On(host, func(number int) error {
		s.port = number
		text := fmt.Appendf(nil, "%s\nbind %s\nport %d\ndir %q\n", strings.Join(settings, "\n"), host, number, dir)
		if err := os.WriteFile(filepath.Join(dir, "redis.conf"), text, 0o600); err != nil {
			return err
		}
		return s.launch()
	})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.servers = append(l.servers, s)
	return s, nil
}

func (s *Server) launch() error {
	log := filepath.Join(s.dir, "log")
	p, err := Launch(s.dir, log, slices.Concat([]string{filepath.Join(s.dir, "redis.conf")}, s.flags)...)
	if err != nil {
		return err
	}
	s.Process = p
	err = Await(s.Addr(), func() (bool, error) {
		if !p.Alive() {
			return true, errors.New("the server has ended")
		}
		fields, err := s.Info()
		return fields["process_id"] == strconv.Itoa(p.pid) && fields["loading"] != "1", err
	})
	if err == nil {
		return nil
	}
	text, _ := os.ReadFile(log)
	if bytes.Contains(text, []byte("in use")) {
		err = port.ErrTaken
	}
	return errors.Join(fmt.Errorf("%w\n%s", err, text), p.Kill())
}

// Restart kills the server if it is alive, starts it again and waits until it answers. It must not
// run concurrently with the methods of the Process.
func (s *Server) Restart() error {
	if err := s.Kill(); err != nil {
		return err
	}
	return s.launch()
}

// Addr returns "host:port".
func (s *Server) Addr() string { return net.JoinHostPort(host, strconv.Itoa(s.port)) }

// Addrs returns the addresses of the servers.
func Addrs(servers []*Server) []string {
	addrs := make([]string, len(servers))
	for i, s := range servers {
		addrs[i] = s.Addr()
	}
	return addrs
}

// Do runs one command over a connection of its own.
func (s *Server) Do(command string, args ...any) (any, error) {
	conn, err := redis.Dial("tcp", s.Addr(), redis.DialPassword(s.password), redis.DialReadTimeout(patience))
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	return conn.Do(command, args...)
}

// Info returns the default sections of INFO.
func (s *Server) Info() (info.Fields, error) {
	text, err := redis.String(s.Do("INFO"))
	return info.Parse(text), err
}
