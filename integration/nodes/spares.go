package nodes

import (
	"context"
	"errors"
	"reflect"
	"sync"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/info"
)

// spares are containers that tests have left as good as new. Other tests take them: to start and remove a
// container takes longer than most tests do. When nobody uses containers any more, the spares are removed.
var spares struct {
	sync.Mutex
	users int // tests that have containers, and calls of KeepSpares
	free  []*containerNode
}

// KeepSpares is for a TestMain: it makes containers wait for the next test, also while no test has any. The caller must
// call end after the last test.
func KeepSpares() (end func() error) {
	spares.Lock()
	defer spares.Unlock()
	spares.users++
	return sync.OnceValue(func() error {
		spares.Lock()
		defer spares.Unlock()
		if spares.users--; spares.users > 0 {
			return nil
		}
		free := spares.free
		spares.free = nil
		return parallel(len(free), func(i int) error { return free[i].remove() })
	})
}

// takeSpare returns a container that is like c shall be; nil if there is none.
func takeSpare(c *containerNode) *containerNode {
	spares.Lock()
	defer spares.Unlock()
	if !c.config.plain() || len(spares.free) == 0 {
		return nil
	}
	spare := spares.free[0]
	spares.free = spares.free[1:]
	spare.docker = c.docker
	return spare
}

// plain reports whether there are no options.
func (c *config) plain() bool { return reflect.ValueOf(*c).IsZero() }

// leave ends a test's use of the container.
func (c *containerNode) leave() error {
	if !c.config.plain() || c.renew() != nil {
		return c.remove()
	}
	spares.Lock()
	defer spares.Unlock()
	spares.free = append(spares.free, c)
	return nil
}

// renew makes the server forget the test. It returns an error if the server is not as it was.
func (c *containerNode) renew() error {
	if _, paused := c.id(); paused {
		return errors.New("paused")
	}
	conn, err := dial(context.Background(), c.config, c.addr())
	if err != nil {
		return err
	}
	defer conn.Close()
	commands, err := redis.String(conn.Do("INFO", "commandstats"))
	if err != nil {
		return err
	}
	for _, changes := range []string{"config|set", "acl|setuser", "replicaof"} {
		if info.Parse(commands)["cmdstat_"+changes] != "" {
			return errors.New("configured by " + changes)
		}
	}
	for _, command := range [][]any{
		{"CLIENT", "KILL", "TYPE", "normal"}, // what they have sent is not executed any more
		{"CLIENT", "KILL", "TYPE", "pubsub"},
		{"FLUSHALL"},
		{"SCRIPT", "FLUSH"},
		{"CONFIG", "RESETSTAT"},
	} {
		if _, err := conn.Do(command[0].(string), command[1:]...); err != nil {
			return err
		}
	}
	return nil
}
