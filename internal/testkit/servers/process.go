package servers

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"time"
)

// A Process is one life of a server.
type Process struct {
	pid   int
	ended chan struct{}
}

// launch runs redis-server in dir and appends its output to the file log.
func launch(dir, log string, args ...string) (*Process, error) {
	binary, err := Binary()
	if err != nil {
		return nil, err
	}
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = out.Close() }()
	cmd := exec.Command(binary, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, out, out
	isolate(cmd)
	started, ended := make(chan error), make(chan struct{})
	go func() {
		defer close(ended)
		// Linux kills the child when the thread that started it ends, so the thread is kept.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		started <- cmd.Start()
		_ = cmd.Wait() // The log says why it ended.
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return &Process{cmd.Process.Pid, ended}, nil
}

// PID returns the process id.
func (p *Process) PID() int { return p.pid }

// Alive reports whether the process has not ended. A frozen process is alive.
func (p *Process) Alive() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// Kill ends the process as a crash does, and waits until it is gone.
func (p *Process) Kill() error { return errors.Join(p.signal(sigKill), p.wait()) }

// Stop shuts the process down in order, even if it is frozen, and waits until it is gone.
func (p *Process) Stop() error { return errors.Join(p.signal(sigTerm), p.Thaw(), p.wait()) }

// Freeze suspends the process. The kernel goes on accepting its connections.
func (p *Process) Freeze() error {
	if err := p.signal(sigStop); err != nil {
		return err
	}
	return Await("the process to freeze", func() (bool, error) {
		state, known := ProcessState(p.pid)
		return !known || state == 'T', nil
	})
}

// Thaw undoes Freeze.
func (p *Process) Thaw() error { return p.signal(sigCont) }

func (p *Process) wait() error {
	select {
	case <-p.ended:
		return nil
	case <-time.After(patience):
		return errors.New("the process has not ended")
	}
}
