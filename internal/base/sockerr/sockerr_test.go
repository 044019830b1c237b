package sockerr_test

import (
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/internal/base/sockerr"
)

func TestTheNumbersOfUnixAndWindowsAreRecognised(t *testing.T) {
	type kind struct{ reset, refused, inUse bool }
	for number, want := range map[syscall.Errno]kind{
		syscall.ECONNRESET:   {reset: true},
		10053:                {reset: true},
		10054:                {reset: true},
		syscall.ECONNREFUSED: {refused: true},
		10061:                {refused: true},
		syscall.EADDRINUSE:   {inUse: true},
		10048:                {inUse: true},
		syscall.ETIMEDOUT:    {},
		10060:                {},
	} {
		err := &net.OpError{Err: os.NewSyscallError("call", number)}
		assert.Equal(t, want, kind{sockerr.Reset(err), sockerr.Refused(err), sockerr.AddrInUse(err)}, "number %d", number)
	}
}
