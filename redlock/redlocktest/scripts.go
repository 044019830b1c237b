package redlocktest

import (
	"slices"
	"strings"

	"github.com/gomodule/redigo/redis"
)

// reloaded returns the script's hash if args is a SCRIPT LOAD of one that the node has already.
// A locker loads all its scripts on each connection, and miniredis would parse them every time.
func (c *client) reloaded(args []string) (hash string, ok bool) {
	if c.subscribed || c.transacted { // The command may have to be refused or queued.
		return "", false
	}
	if len(args) != 3 || !slices.EqualFunc(args[:2], []string{"SCRIPT", "LOAD"}, strings.EqualFold) {
		return "", false
	}
	hash = redis.NewScript(0, args[2]).Hash()
	exists, _ := c.process.node.do([]string{"SCRIPT", "EXISTS", hash}).([]any)
	return hash, len(exists) == 1 && exists[0] == 1
}
