package redlocktest

import "time"

// replica is what a replica that has fallen behind knows: the string keys of database 0.
type replica map[string]replicatedKey

type replicatedKey struct {
	value   string
	expires time.Time // zero: never
}

// StopReplication makes the node's replica fall behind: the next [Node.FailOver] loses all writes
// from now on, and the queues of waiters. Calling it again changes nothing until then.
func (n *Node) StopReplication() {
	n.life <- struct{}{}
	defer func() { <-n.life }()
	if n.lagging != nil {
		return
	}
	n.lagging = replica{}
	for _, key := range n.Keys() {
		if value, ttl, ok := n.Get(key); ok && ttl > 0 {
			n.lagging[key] = replicatedKey{value, time.Now().Add(ttl)}
		} else if ok {
			n.lagging[key] = replicatedKey{value: value}
		}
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
		if left := time.Until(k.expires); left > 0 || k.expires.IsZero() {
			n.Set(key, k.value, left)
		}
	}
	n.lagging = nil
	return n.start(time.Now().Add(-24 * time.Hour))
}
