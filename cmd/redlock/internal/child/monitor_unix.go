//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// monitorName is the name of a monitor's process. It lacks "redlock", so that pkill spares it.
const monitorName = "lock-monitor"

func (p process) isMonitor() bool { return p.name == monitorName }

// A monitor is a second process of this program, in the process group that we share with the command.
// It does what we cannot do ourselves:
//
//   - It gets the signals that go to the whole group, and so tells them from those that were sent to
//     us alone, which we must pass on. Go does not show a signal's sender.
//   - It kills the job if the lock runs out while we are stopped. The shell's fg would continue the job
//     at the same moment as us.
//   - It kills the job if we die. A [watchdog] would kill the whole group, with the caller in it.
//
// monitor_serve_unix.go is the other side.
type monitor struct {
	process  *exec.Cmd
	requests io.WriteCloser
	replies  *os.File
	unread   int // replies that were too late for their request
}

// A request tells a monitor the state of the job. Each gets one reply.
type request struct {
	Leader    int64         // the command's id
	KillAfter time.Duration // unless another request comes first
	Suspended bool          // the job has stopped, and we are about to
}

type reply struct {
	Seen   uint64 // has bit n if the group has just got signal n
	Killed bool   // the monitor has killed the job
}

func (r reply) saw(s syscall.Signal) bool { return r.Seen&(1<<s) != 0 }

// replyTimeout keeps a monitor that somebody has stopped from holding us up.
const replyTimeout = time.Second

// startMonitor returns when the monitor is ready.
func startMonitor() (*monitor, error) {
	program, err := ownProgram()
	if err != nil {
		return nil, err
	}
	if len(listProcesses()) == 0 {
		return nil, errors.New("processes cannot be listed, as without /proc")
	}
	replies, theirEnd, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	m := &monitor{replies: replies, process: &exec.Cmd{Path: program, Args: []string{monitorName}, Env: []string{}, Stdout: theirEnd}}
	if m.requests, err = m.process.StdinPipe(); err == nil {
		err = m.process.Start()
	}
	_ = theirEnd.Close() // Nothing was written.
	if err == nil {
		err = binary.Read(replies, binary.NativeEndian, new(reply))
	}
	if err != nil {
		m.dismiss()
		return nil, fmt.Errorf("starting %s: %w", monitorName, err)
	}
	return m, nil
}

// ask returns the zero reply if the monitor does not answer.
func (m *monitor) ask(r request) (answer reply) {
	err := cmp.Or(binary.Write(m.requests, binary.NativeEndian, r), m.replies.SetReadDeadline(time.Now().Add(replyTimeout)))
	if err != nil {
		return reply{}
	}
	for m.unread++; m.unread > 0; m.unread-- {
		if binary.Read(m.replies, binary.NativeEndian, &answer) != nil {
			return reply{}
		}
	}
	return answer
}

// dismiss ends the monitor without harm to the job, and waits for it.
func (m *monitor) dismiss() {
	if m.process.Process != nil {
		_ = m.process.Process.Kill() // If somebody else has done so, it has been reaped already.
		_ = m.process.Wait()
	}
	_ = m.replies.Close()
}
