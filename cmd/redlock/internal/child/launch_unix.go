//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

// A launch says how to start the command, and is the first message to a keeper. It is not in the
// keeper's own arguments, where "pkill -f PROGRAM" would find it.
type launch struct {
	placement placement
	killAfter time.Duration // how long the job may run unless an order comes
	path      string
	args, env []string
}

// A placement says in which process group the command starts.
type placement int64

const (
	ownGroup        placement = iota
	foregroundGroup           // a group of its own, which gets the terminal
	sharedGroup               // the group of redlock
)

// A launchHeader is followed by Size bytes: the path, the arguments and the environment, with zeros
// between them.
type launchHeader struct {
	Placement  placement
	KillAfter  time.Duration
	Args, Size uint32
}

func (l launch) writeTo(w io.Writer) error {
	words := strings.Join(slices.Concat([]string{l.path}, l.args, l.env), "\x00")
	header := launchHeader{Placement: l.placement, KillAfter: l.killAfter, Args: uint32(len(l.args)), Size: uint32(len(words))}
	if err := binary.Write(w, binary.NativeEndian, header); err != nil {
		return err
	}
	_, err := io.WriteString(w, words)
	return err
}

func readLaunch(r io.Reader) (launch, error) {
	var header launchHeader
	if err := binary.Read(r, binary.NativeEndian, &header); err != nil {
		return launch{}, err
	}

	var text strings.Builder
	if _, err := io.CopyN(&text, r, int64(header.Size)); err != nil {
		return launch{}, err
	}

	words := strings.Split(text.String(), "\x00")
	if header.Args == 0 || header.Args >= uint32(len(words)) {
		return launch{}, io.ErrUnexpectedEOF
	}
	return launch{
		placement: header.Placement, killAfter: header.KillAfter,
		path: words[0], args: words[1 : 1+header.Args], env: words[1+header.Args:],
	}, nil
}

// start starts the command, or a shell that runs its file, with the standard files of this process.
func (l launch) start() (id int, err error) {
	attr := &syscall.ProcAttr{Env: l.env, Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Setpgid: l.placement != sharedGroup}}
	dieWithParent(attr.Sys)
	if l.placement == foregroundGroup {
		if tty := openTerminal(); tty != nil {
			defer tty.close()
			attr.Sys.Foreground, attr.Sys.Ctty = true, tty.fd
		}
	}

	id, err = syscall.ForkExec(l.path, l.args, attr)
	if errors.Is(err, syscall.ENOEXEC) && isText(l.path) {
		return syscall.ForkExec("/bin/sh", append([]string{"/bin/sh", l.path}, l.args[1:]...), attr)
	}
	return id, err
}

// isText tells a script from a program for other machines.
func isText(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()

	beginning := make([]byte, 128)
	n, _ := f.Read(beginning)
	return !slices.Contains(beginning[:n], 0)
}
