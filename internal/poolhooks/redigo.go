package poolhooks

import (
	"errors"
	"fmt"

	"github.com/gomodule/redigo/redis"
)

// SkipPending reads the replies to the commands that the Dial of a redigo pool has only sent, as the
// program's next Do would. If there are none, it sends nothing. It fails if one is an error: after a
// refused SELECT, the locks would be in another database. Closing the connection ends the wait.
//
// It also fails if the connection [LacksTimeouts]. It does not fail if a wrapper merely rejects the empty
// command, or panics at it, since the handshake notices the replies that stay unread.
func SkipPending(c redis.Conn) error {
	defer func() { _ = recover() }()

	pending, err := redis.DoWithTimeout(c, 0, "")
	if LacksTimeouts(err) {
		return err
	}
	if err != nil {
		return c.Err()
	}

	replies, _ := pending.([]any)
	for _, reply := range replies {
		if refused, ok := reply.(redis.Error); ok {
			return fmt.Errorf("a command of the pool's Dial has failed: %w", refused)
		}
	}
	return nil
}

// errNoTimeouts is an error that redigo does not export.
var _, errNoTimeouts = redis.DoWithTimeout(nil, 0, "")

// LacksTimeouts reports whether a call has done nothing because its connection lacks
// [redis.ConnWithTimeout]. redigo's own wrappers always have the methods, so only their error tells.
func LacksTimeouts(err error) bool { return errors.Is(err, errNoTimeouts) }
