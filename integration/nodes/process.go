package nodes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// probeServer looks for a redis-server that runs.
func probeServer(ctx context.Context) (detail string, err error) {
	binary, err := servers.Binary()
	if err != nil {
		return "", err
	}
	out, err := exec.CommandContext(ctx, binary, "--version").Output()
	if err != nil {
		return "", fmt.Errorf("%s does not run: %w", binary, err)
	}
	version := "of unknown version"
	for word := range strings.FieldsSeq(string(out)) {
		if v, ok := strings.CutPrefix(word, "v="); ok {
			version = v
		}
	}
	return fmt.Sprintf("%s, version %s", binary, version), nil
}

// startProcesses starts n servers. The cleanup of the test ends them.
func startProcesses(tb testing.TB, conf *config, n int) ([]driver, error) {
	tb.Helper()
	certs := tb.TempDir()
	if conf.authority != nil {
		for name, content := range conf.authority.Files {
			if err := os.WriteFile(filepath.Join(certs, name), content, 0o600); err != nil {
				return nil, err
			}
		}
	}
	lab := new(servers.Lab)
	tb.Cleanup(func() {
		if err := lab.Close(); err != nil {
			tb.Errorf("nodes: %v", err)
		}
	})
	drivers := make([]driver, n)
	return drivers, parallel(n, func(i int) error {
		s, err := lab.ServerBy(func(port int, dir string) string {
			return conf.redisConf(place{port: port, bind: loopback, dir: dir, certs: certs})
		}, conf.login()...)
		drivers[i] = &process{server: s}
		return err
	})
}

// A process is a redis-server on this machine.
type process struct {
	mu     sync.Mutex // The server may be asked about while it is restarted.
	server *servers.Server
}

// running calls do unless the server has ended.
func (p *process) running(do func(*servers.Server) error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.server.Alive() {
		return errEnded
	}
	return do(p.server)
}

func (p *process) start(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.server.Alive() {
		return errors.New("it is running")
	}
	return p.server.Restart()
}

func (p *process) kill(context.Context) error {
	if err := p.running((*servers.Server).Kill); !errors.Is(err, errEnded) {
		return err
	}
	return nil
}

func (p *process) wipe(context.Context) error {
	return errors.Join(p.server.RemoveFile("appendonlydir"), p.server.RemoveFile("appendonly.aof"), p.server.RemoveFile("dump.rdb"))
}

func (p *process) stop(context.Context) error       { return p.running((*servers.Server).Stop) }
func (p *process) pause(context.Context) error      { return p.running((*servers.Server).Freeze) }
func (p *process) resume(context.Context) error     { return p.running((*servers.Server).Thaw) }
func (p *process) disconnect(context.Context) error { return errUnsupported }
func (p *process) reconnect(context.Context) error  { return errUnsupported }
func (p *process) addr() string                     { return p.server.Addr() }
func (p *process) log() string                      { return tail(p.server.Log()) }
func (p *process) alive() error                     { return p.running(func(*servers.Server) error { return nil }) }
