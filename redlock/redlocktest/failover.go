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

// StopReplication imitates a replica that falls behind its master: the next [Node.FailOver] loses
// everything that is written to the node from now on. Further calls before that failover have no
// effect.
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

// FailOver imitates a failover, in which the master is killed and a replica takes over at the same
// address. The new master has all the data, unless you have called [Node.StopReplication] first. It
// reports an uptime of one day, so it does not look like a restarted server. It also shows that it has
// been promoted, so on a single node, the guard gives it the longer pause of a failover.
//
// FailOver returns an error in the same cases as [Node.Restart].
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

	return n.start(time.Now().Add(-24*time.Hour), newRunID())
}
