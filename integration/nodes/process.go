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

	"github.com/redquorum/go-redlock/internal/testkit/port"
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
	if err := sweepDirs(); err != nil {
		return nil, fmt.Errorf("remove the files of earlier runs: %w", err)
	}
	dir, err := os.MkdirTemp("", dirPrefix) //nolint:usetesting // the next run removes it, if this one is killed
	if err != nil {
		return nil, err
	}
	// Cleanups run last first: servers end, then their files go.
	tb.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			tb.Errorf("nodes: %v", err)
		}
	})
	if err := os.WriteFile(filepath.Join(dir, ownerFile), []byte(owner()), 0o600); err != nil {
		return nil, err
	}

	drivers := make([]driver, n)
	err = parallel(n, func(i int) error {
		p := &process{dir: filepath.Join(dir, fmt.Sprint(i)), config: conf}
		tb.Cleanup(func() {
			if err := p.end(); err != nil {
				tb.Errorf("nodes: %v", err)
			}
		})
		drivers[i] = p
		return p.create()
	})
	return drivers, err
}

// The directories of processes begin with dirPrefix, and hold a file that says whose they are; see owner.
const (
	dirPrefix = "redlock-nodes-"
	ownerFile = "owner"
)

// sweepDirs removes the directories of runs that ended without a cleanup. Their servers the kernel has killed.
func sweepDirs() error {
	owners, err := filepath.Glob(filepath.Join(os.TempDir(), dirPrefix+"*", ownerFile))
	if err != nil {
		return err
	}
	var errs []error
	for _, path := range owners {
		// Unreadable means that it is somebody else's, or gone meanwhile.
		label, err := os.ReadFile(path)
		if err == nil && ownerIsGone(string(label)) {
			errs = append(errs, os.RemoveAll(filepath.Dir(path)))
		}
	}
	return errors.Join(errs...)
}

// A process is a redis-server on this machine.
type process struct {
	dir    string // the server's files, and nobody else's
	config *config
	port   int

	mu sync.Mutex // guards run: the server may be asked about while it is started or ended
	// run is the latest run of the server; nil before the first.
	run *servers.Process
}

var _ driver = (*process)(nil)

// create starts the server for the first time, on a port that it alone has.
func (p *process) create() error { return port.On(loopback, p.createOn) }

func (p *process) createOn(number int) error {
	p.port = number
	if err := os.MkdirAll(p.data(), 0o700); err != nil {
		return err
	}
	if p.config.authority != nil {
		for name, content := range p.config.authority.Files {
			if err := os.WriteFile(filepath.Join(p.dir, name), content, 0o600); err != nil {
				return err
			}
		}
	}
	text := p.config.redisConf(place{port: number, bind: loopback, dir: p.data(), certs: p.dir})
	if err := os.WriteFile(p.file("redis.conf"), []byte(text), 0o600); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	if err := p.start(ctx); err != nil {
		return err
	}
	// Only the server itself can tell whether it got the port, so its first answer is awaited here.
	err := awaitAnswer(ctx, p.config, p)
	if err != nil {
		err = fmt.Errorf("%w\n%s", err, p.log())
		if strings.Contains(p.log(), "in use") {
			err = errors.Join(port.ErrTaken, err, p.end(), os.RemoveAll(p.dir))
		}
	}
	return err
}

func (p *process) file(name string) string { return filepath.Join(p.dir, name) }
func (p *process) data() string            { return p.file("data") }
func (p *process) addr() string            { return hostPort(loopback, p.port) }

func (p *process) current() *servers.Process {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.run
}

// alive returns the run that goes on, or nil.
func (p *process) alive() *servers.Process {
	r := p.current()
	if r == nil || !r.Alive() {
		return nil
	}
	return r
}

func (p *process) start(context.Context) error {
	if p.alive() != nil {
		return errors.New("it is running")
	}
	r, err := servers.Launch(p.data(), p.file("log"), p.file("redis.conf"))
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.run = r
	return nil
}

func (p *process) stop(context.Context) error {
	r := p.alive()
	if r == nil {
		return errEnded
	}
	return r.Stop()
}

func (p *process) kill(context.Context) error {
	r := p.alive()
	if r == nil {
		return nil // dead is dead: what killed it does not matter
	}
	return r.Kill()
}

// end kills whatever runs, and returns when it is gone.
func (p *process) end() error { return p.kill(context.Background()) }

func (p *process) wipe(context.Context) error {
	if err := os.RemoveAll(p.data()); err != nil {
		return err
	}
	return os.Mkdir(p.data(), 0o700)
}

func (p *process) pause(context.Context) error {
	r := p.alive()
	if r == nil {
		return errEnded
	}
	return r.Freeze()
}

func (p *process) resume(context.Context) error {
	r := p.alive()
	if r == nil {
		return errEnded
	}
	return r.Thaw()
}

func (p *process) disconnect(context.Context) error { return errUnsupported }
func (p *process) reconnect(context.Context) error  { return errUnsupported }

func (p *process) owns(processID int) error {
	r := p.alive()
	if r == nil {
		return errEnded
	}
	if processID != 0 && processID != r.PID() {
		return fmt.Errorf("process %d answers at %s, not ours, which is %d", processID, p.addr(), r.PID())
	}
	return nil
}

func (p *process) log() string {
	text, err := os.ReadFile(p.file("log"))
	if err != nil {
		return err.Error()
	}
	return tail(string(text))
}
