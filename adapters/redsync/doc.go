// Package redsync has the API of github.com/go-redsync/redsync/v4 on the locks
// of this module. To migrate a program, change its import paths:
//
//	github.com/go-redsync/redsync/v4…  →  github.com/redquorum/go-redlock/adapters/redsync…
//
// This also works for the packages redis, redis/redigo and redis/goredis/v9 below it.
// In place of any other driver, such as rueidis, valkey-go or go-redis v8, use [NewAddressPool].
//
// Both libraries set, renew and delete the same keys in the same way. So programs
// that have migrated and programs that have not exclude each other.
//
// What gets better: a node that hangs no longer delays calls. A failed or cancelled
// attempt is cleaned up. Waiters are notified of a release. An expired lock is never
// extended. docs/redsync.md lists all differences.
//
// New programs should use [github.com/redquorum/go-redlock/redlock]. It renews locks by
// itself, notifies you when a lock is lost, and has fencing.
package redsync
