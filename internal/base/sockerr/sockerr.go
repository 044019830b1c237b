// Package sockerr recognises the errors of sockets on every system. On Windows, constants such as
// [syscall.ECONNRESET] are numbers that Go has invented, and that no socket returns.
package sockerr

import (
	"errors"
	"syscall"
)

// These are the numbers of Windows. No other system uses them, so they need no build constraint.
const (
	errWSAAddrInUse   syscall.Errno = 10048
	errWSAConnAborted syscall.Errno = 10053
	errWSAConnReset   syscall.Errno = 10054
	errWSAConnRefused syscall.Errno = 10061
)

// Reset reports whether the peer has reset the connection.
func Reset(err error) bool {
	// Windows calls a connection aborted if the reset answers data that was sent to a closed socket.
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, errWSAConnReset) || errors.Is(err, errWSAConnAborted)
}

// Refused reports whether nothing listens at the address that was dialed.
func Refused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, errWSAConnRefused)
}

// AddrInUse reports whether another socket has the address that a listener has asked for.
func AddrInUse(err error) bool {
	return errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, errWSAAddrInUse)
}
