package redsync

// Cores returns how many sets of nodes are in use.
func Cores() int {
	shared.mu.Lock()
	defer shared.mu.Unlock()
	return len(shared.cores)
}

// ForgetRefusals makes New log each reason again.
func ForgetRefusals() {
	refusals.mu.Lock()
	defer refusals.mu.Unlock()
	refusals.seen = nil
}
