package redlock

import "context"

// attempt tries once to get the lock.
func (l *Locker) attempt(ctx context.Context, t *target) (*Lock, error) {
	return l.attemptWithToken(ctx, t)
}
