package dial

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"strings"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/refusal"
)

// Only their order matches replies to commands. If the program's dialer leaves one reply unread, each
// call gets the reply to the call before it, which may be the grant of another lock. So a connection
// must pass one of the three checks in this file before it carries locks. docs/guarantees.md has their limits.

var errOutOfStep = errors.New("the replies do not match their commands: the dialer must read the reply to each command that it sends")

// handshakeInStep reports whether reply i of a handshake can belong to its command. The handshake
// sends SCRIPT LOAD several times, and then DBSIZE. So unread replies take the place of the first
// hashes, and move a reply to SCRIPT LOAD into the place of the size.
func handshakeInStep(i, loads int, reply any, err error) bool {
	switch reply := reply.(type) {
	case []byte: // A proxy may send the size as text.
		return i != loads || (len(reply) != hashSize && len(bytes.Trim(reply, "0123456789")) == 0)
	case string: // Some servers send a hash as a status.
		return i > loads || (i < loads && len(reply) == hashSize)
	}
	if err != nil {
		return i != loads || !refusal.Names(err, "script")
	}
	return i >= loads
}

// A greeting has the replies to INFO server, INFO replication and any further sections, in that
// order. A refused section is empty.
type greeting []string

func (g greeting) text() string { return strings.Join(g, "") }

// inStep reports whether the first two sections have arrived in their own places. It stands in for
// the handshake's check on a connection to a known server.
func (g greeting) inStep() bool {
	showsRole := func(text string) bool { return strings.Contains(text, "role:") }
	return strings.Contains(g[0], "uptime_in_seconds:") && showsRole(g[1]) == showsRole(g.text())
}

// echo is the check for a proxy that allows no handshake: a script must return a random text.
//
// It sends the script twice in one round trip, because an error has two meanings. A proxy whose server
// for that key is down refuses both, and still serves other keys. A single error was left by the
// dialer, or comes from a server that turns the connection away.
func (o *opening) echo() error {
	text := rand.Text()
	send := func() error { return o.conn.Send("EVAL", "return(ARGV[1])", 1, probeKey, text) }
	receive := func() error {
		reply, err := o.conn.Receive()
		if got, _ := redis.String(reply, err); err == nil && got != text {
			return errOutOfStep
		}
		return err
	}

	if err := o.conn.FlushOrExplain(cmp.Or(send(), send())); err != nil {
		return err
	}
	first, second := receive(), receive()

	aboutSettings := refusal.Of(first) == refusal.Misconfigured // A proxy refuses the dialer's AUTH in this way.
	if refusal.IsReply(first) && refusal.IsReply(second) && !aboutSettings {
		return nil
	}
	return cmp.Or(first, second)
}
