package sim

import (
	"cmp"
	"time"

	"github.com/gomodule/redigo/redis"
)

// A Mishap is what goes wrong with one script call. At most one field is set; the zero value lets
// the call pass.
type Mishap struct {
	CutBefore bool          // the connection is reset, and the call is not executed
	CutAfter  bool          // the call is executed, and the connection is reset before the reply
	Reply     redis.Error   // the call is executed, and a proxy replies with this error
	Delay     time.Duration // the call waits so long, even if the client disconnects meanwhile
}

// interceptLocked executes commands in order, each with the mishap that [Node.Intercept] chooses.
func (n *Node) interceptLocked(c *conn, commands [][]string) {
	if c.backlog != nil {
		c.backlog = append(c.backlog, commands...)
		return
	}
	for i, command := range commands {
		var m Mishap
		if script, keys, args := scriptCall(command); script != nil {
			for _, call := range callsIn(keys, args) { // The first mishap meets the whole of a bundle.
				m = cmp.Or(m, n.Intercept(n.number, c.client, script, call.keys, call.args))
			}
		}
		if m.Delay > 0 {
			c.backlog = commands[i:]
			time.AfterFunc(m.Delay, func() { n.executeBacklog(c) })
			return
		}
		var reply []byte
		if !m.CutBefore {
			reply = n.answerLocked(c, nil, command)
		}
		if m.CutBefore || m.CutAfter {
			c.failLocked(reset())
			c.lost = true
			return
		}
		if m.Reply != "" {
			reply = appendReply(nil, m.Reply)
		}
		c.replyLocked(reply)
	}
}

func (n *Node) executeBacklog(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	backlog := c.backlog
	if c.backlog = nil; n.up && c.process == n.starts {
		c.replyLocked(n.answerLocked(c, nil, backlog[0]))
		n.interceptLocked(c, backlog[1:])
	}
}
