package redlock

// ExhaustLeftovers spares a test the thousands of locks that it takes to reach maxLeftovers.
func (l *Locker) ExhaustLeftovers(node int) {
	l.cleanup.mu.Lock()
	defer l.cleanup.mu.Unlock()
	l.cleanup.queueLocked(l.nodes[node].Server("")).leftovers += maxLeftovers
}
