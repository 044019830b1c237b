//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"encoding/binary"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// helperName is the name of a helper's process. It lacks "redlock", so that pkill spares it.
const helperName = "lock-helper"

// The roles of helpers.
const (
	witnessRole = "witness"
	monitorRole = "monitor"
)

func (p process) isHelper() bool { return p.name == helperName }

// A helper never reaches main. Only init is sure to run on the main thread, which a witness needs.
func init() {
	if len(os.Args) != 2 || os.Args[0] != helperName {
		return
	}
	_ = os.WriteFile("/proc/self/comm", []byte(helperName), 0) // Other systems show the first argument.
	switch os.Args[1] {
	case witnessRole:
		serveAsWitness()
	case monitorRole:
		serveAsMonitor()
	}
	os.Exit(0)
}

// serve says that a helper is ready, and answers requests until their pipe ends. That means that redlock
// has died, because it kills a helper that it no longer needs.
func serve[Request, Reply any](answer func(Request) Reply) {
	var reply Reply
	for {
		_ = binary.Write(os.Stdout, binary.NativeEndian, reply) // If redlock has died, the read fails too.
		var request Request
		if binary.Read(os.Stdin, binary.NativeEndian, &request) != nil {
			return
		}
		reply = answer(request)
	}
}

// A helper is another process of this program, which answers each request with one reply.
type helper[Request, Reply any] struct {
	cmd      *exec.Cmd
	requests *os.File
	replies  *os.File
	unread   int // replies that were too late for their request
}

// replyTimeout keeps a helper that somebody has stopped from holding us up.
const replyTimeout = time.Second

func (h *helper[Request, Reply]) start(role string, attr *syscall.SysProcAttr) error {
	program, err := ownProgram()
	if err != nil {
		return err
	}
	stdin, requests, err := os.Pipe()
	if err != nil {
		return err
	}
	defer func() { _ = stdin.Close() }()
	h.requests = requests
	replies, stdout, err := os.Pipe()
	if err != nil {
		return err
	}
	defer func() { _ = stdout.Close() }()
	h.replies = replies
	// The environment may have passwords.
	h.cmd = &exec.Cmd{Path: program, Args: []string{helperName, role}, Env: []string{}, Stdin: stdin, Stdout: stdout, SysProcAttr: attr}
	return h.cmd.Start()
}

func (h *helper[Request, Reply]) awaitReady() error {
	return binary.Read(h.replies, binary.NativeEndian, new(Reply))
}

// ask returns the zero reply if the helper does not answer.
func (h *helper[Request, Reply]) ask(request Request) Reply {
	var reply, none Reply
	if binary.Write(h.requests, binary.NativeEndian, request) != nil {
		return none
	}
	_ = h.replies.SetReadDeadline(time.Now().Add(replyTimeout)) // Pipes have deadlines.
	for h.unread++; h.unread > 0; h.unread-- {
		if binary.Read(h.replies, binary.NativeEndian, &reply) != nil {
			_ = h.cmd.Process.Signal(syscall.SIGCONT) // It may have been stopped together with us.
			return none
		}
	}
	return reply
}

// dismiss ends the helper without harm to the job, also if it has not started.
func (h *helper[Request, Reply]) dismiss() {
	if h.cmd != nil && h.cmd.Process != nil {
		_ = h.cmd.Process.Kill() // If somebody else has done so, it has been reaped already.
		_ = h.cmd.Wait()
	}
	_ = h.requests.Close()
	_ = h.replies.Close()
}
