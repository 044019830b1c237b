package redsync

// Cores returns how many sets of nodes are in use.
func Cores() int {
	shared.mu.Lock()
	defer shared.mu.Unlock()
	return len(shared.cores)
}

// ForgetRejections makes New log each reason again.
func ForgetRejections() {
	rejections.mu.Lock()
	defer rejections.mu.Unlock()
	rejections.seen = nil
}
