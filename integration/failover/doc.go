// Package failover tests that a lock keeps one holder through accidents on real servers: random
// ones under the failover guard, and what operators do to a Redis Cluster. docs/accidents.md
// describes the method.
package failover
