// Package failover tests that a lock keeps one holder through accidents on real servers: random
// ones under the failover guard, also on a Redis Cluster, and what operators do to a cluster without
// the guard. docs/accidents.md describes the method.
package failover
