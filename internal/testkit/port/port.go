// Package port finds TCP ports that servers of tests can come back to after they were stopped.
package port

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// Ports are below the range that systems hand to outgoing connections (it begins at 32768 on Linux, at
// 49152 elsewhere): otherwise some client could be given the port of a stopped server, which then could
// not come back.
const (
	firstPort = 20000
	lastPort  = 30000
)

// tries bounds how often a server is started anew because somebody else took its port in between.
const tries = 5

// reserved holds a UDP socket for each port, until it is released or this process ends. A stopped server's port looks free, so this is
// how test processes that run side by side keep off each other's ports. The servers use TCP alone.
var reserved = struct {
	sync.Mutex
	sockets map[string]net.PacketConn // by address
}{sockets: map[string]net.PacketConn{}}

// Reserve finds a port that nobody listens on. A process that is not a test of ours can still take it before the
// server does: the caller has to be ready for that.
func Reserve(host string) (int, error) {
	for range 100 {
		port := firstPort + rand.IntN(lastPort-firstPort)
		if reserve(host, port) == nil {
			return port, nil
		}
	}
	return 0, fmt.Errorf("no free port on %s between %d and %d", host, firstPort, lastPort)
}

func reserve(host string, port int) error {
	addr := net.JoinHostPort(host, strconv.Itoa(port))
	socket, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return errors.Join(err, socket.Close())
	}
	reserved.Lock()
	defer reserved.Unlock()
	reserved.sockets[addr] = socket
	return l.Close()
}

// Release gives up the port of a "host:port" to which no server will come back. A process that starts
// thousands of servers would run out of ports otherwise.
func Release(addr string) {
	reserved.Lock()
	defer reserved.Unlock()
	if socket := reserved.sockets[addr]; socket != nil {
		_ = socket.Close() // It has carried no data.
		delete(reserved.sockets, addr)
	}
}

// ErrTaken is what the function given to [On] returns when the port was taken in between.
var ErrTaken = errors.New("port is taken")

// On calls start with one port after the other, as long as they turn out to be taken.
func On(host string, start func(port int) error) error {
	var err error
	for range tries {
		var port int
		if port, err = Reserve(host); err != nil {
			return err
		}
		if err = start(port); !errors.Is(err, ErrTaken) {
			return err
		}
	}
	return err
}
