package redlocktest

import (
	"strings"
	"time"
)

// faults is what a node's user has asked for; [Node.mu] guards it.
type faults struct {
	delay       time.Duration
	replyDelay  time.Duration
	dropReplies bool
	clock       time.Duration
	errText     string              // "" for none
	errCommands map[string]struct{} // empty for all that come from outside
}

// fails says whether a command gets the error, inner that it is one which a
// Lua script calls.
func (f *faults) fails(command string, inner bool) (text string, fails bool) {
	if f.errText == "" {
		return "", false
	}
	if len(f.errCommands) == 0 {
		return f.errText, !inner
	}
	_, named := f.errCommands[command]
	return f.errText, named
}

// Hang freezes the node, as SIGSTOP freezes a process. The node still accepts connections, but does
// not execute or answer commands until you call [Node.Resume]. A command that is already running
// when Hang is called still finishes.
//
// After Resume, the node executes the commands that clients sent while it hung, even if those
// clients have closed their connections since. So does a real server.
//
// Hang has no effect on a node that is stopped or already hangs. A restart ends the hang.
func (n *Node) Hang() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p := n.process; p != nil && p.hung == nil {
		p.hung = make(chan struct{})
	}
}

// Resume lets a node continue after [Node.Hang]. It does nothing if the node does not hang.
func (n *Node) Resume() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p := n.process; p != nil && p.hung != nil {
		close(p.hung)
		p.hung = nil
	}
}

// SetDelay imitates a slow network on the way to the node. Every command that arrives from now on
// is executed d later. A d of 0 turns the delay off for commands that arrive afterwards.
//
// Each command is delayed from its own arrival, so ten commands that arrive together are all
// executed d later. The commands of one connection keep their order. A delayed command is executed
// even if its client has closed the connection in the meantime.
//
// A delay from SetDelay stays in effect when the node restarts, as do all faults except
// [Node.Hang].
func (n *Node) SetDelay(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults.delay = d
}

// SetReplyDelay imitates a slow network on the way back from the node. From now on, the node
// executes commands at once, but sends each reply and each published message d later. A d of 0
// turns the delay off.
func (n *Node) SetReplyDelay(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults.replyDelay = d
}

// SetClock shifts the time that the node's TIME command reports by d. It does not change when keys
// expire.
func (n *Node) SetClock(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults.clock = d
}

// SetError makes the node reply to the named commands with the error msg, such as
// "OOM command not allowed", instead of executing them. If you name no commands, every command that
// a client sends fails. Each call replaces the previous setting, and an empty msg turns the errors
// off.
//
// Commands that a Lua script calls fail only if you name them in SetError. For example, after
// SetError("ERR no permission", "PUBLISH"), PUBLISH fails even inside a script.
func (n *Node) SetError(msg string, commands ...string) {
	named := make(map[string]struct{}, len(commands))
	for _, c := range commands {
		named[canonical(c)] = struct{}{}
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults.errText, n.faults.errCommands = msg, named
}

// DropReplies with true makes the node execute commands without replying, as if the network lost
// packets in one direction only.
//
// After DropReplies(false), the node replies again on new connections, and on those that have lost
// no reply. A connection that has lost a reply stays silent.
func (n *Node) DropReplies(on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults.dropReplies = on
}

// DropConnections closes all of the node's connections, including those of subscribers, as CLIENT
// KILL does. Commands that the node has received but not yet executed are discarded. The node keeps
// accepting new connections.
func (n *Node) DropConnections() {
	n.mu.Lock()
	var clients []*client
	if n.process != nil {
		clients = n.process.takeClientsLocked()
	}
	n.mu.Unlock()

	for _, c := range clients {
		c.kill(hangUp)
	}
	n.wakeBlocked()
}

func canonical(command string) string { return strings.ToUpper(command) }
