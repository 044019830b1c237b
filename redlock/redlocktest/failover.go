package redlocktest

import (
	"slices"
	"strconv"
	"time"
)

// replica is what a replica that has fallen behind knows: the strings and sorted sets of database 0.
type replica map[string]replicatedKey

type replicatedKey struct {
	value   string
	members map[string]string // with their scores; none for a string
	expires time.Time         // zero: never
}

// StopReplication makes the node's replica fall behind: the next [Node.FailOver] loses all writes
// from now on. Calling it again changes nothing until then.
func (n *Node) StopReplication() {
	n.life <- struct{}{}
	defer func() { <-n.life }()
	if n.lagging != nil {
		return
	}

	n.lagging = replica{}
	for _, key := range n.Keys() {
		value, _, isString := n.Get(key)
		k := replicatedKey{value: value, members: map[string]string{}}
		pairs, _ := n.do([]string{"ZRANGE", key, "0", "-1", "WITHSCORES"}).([]any)
		for pair := range slices.Chunk(pairs, 2) {
			k.members[pair[0].(string)] = pair[1].(string)
		}
		if ms, _ := n.do([]string{"PTTL", key}).(int); ms != -1 {
			k.expires = time.Now().Add(time.Duration(ms) * time.Millisecond)
		}
		if isString || len(k.members) > 0 {
			n.lagging[key] = k
		}
	}
}

func (n *Node) restore(key string, k replicatedKey) {
	if len(k.members) == 0 {
		n.Set(key, k.value, 0)
	}
	for member, score := range k.members {
		n.do([]string{"ZADD", key, score, member})
	}
	if !k.expires.IsZero() {
		left := time.Until(k.expires) + time.Millisecond - 1
		n.do([]string{"PEXPIRE", key, strconv.FormatInt(left.Milliseconds(), 10)})
	}
}

// FailOver kills the node's master, and promotes a replica at the same address. The new master has
// been running for a day, so it does not look restarted. It has all data, unless
// [Node.StopReplication] was called before. FailOver fails as [Node.Restart] does.
func (n *Node) FailOver() error {
	n.life <- struct{}{}
	defer func() { <-n.life }()
	if n.closed {
		return errClosed
	}

	n.stop()
	if n.lagging != nil {
		n.engine().FlushAll()
	}
	for key, k := range n.lagging {
		if time.Until(k.expires) > 0 || k.expires.IsZero() {
			n.restore(key, k)
		}
	}
	n.lagging = nil

	return n.start(time.Now().Add(-24 * time.Hour))
}
