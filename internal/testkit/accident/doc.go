// Package accident makes a replicated Redis fail over, forget or fall apart while the clients of
// any lock library compete on it, and counts how often two of them hold one lock.
//
// # Servers
//
// A master and one replica run on the loopback interface. A replica that lags has received nothing
// since before the lock was granted. Clients find the master by one of these:
//
//   - A name, which is a TCP proxy. A failover leads new connections to the new master at once, and
//     leaves open ones alone.
//   - Three Sentinels with a quorum of two, which replace a master that has been down for 2 s.
//   - A cluster of three shards. All locks are on the first, which has a replica and is in no URL.
//   - A guarded cluster of three shards with a replica each, and "cluster-require-full-coverage
//     no".
//
// For partitions, each server, Sentinel and cluster bus is behind a proxy, and everybody connects
// from a loopback address of their own, so the network can be cut between any two. A cut holds data
// back until it heals, and new connections hang. This needs all of 127.0.0.0/8 on the loopback
// interface, which macOS lacks. A partition that ends a round outlasts the guard's pause by 2 s,
// and a new client joins each side.
//
// # Histories
//
// A [Rig] steers its servers through a named [Accident]. [PlayHistory] steers nothing: it takes random
// single steps on the same kind of network, while clients at three places compete for three locks.
//
// # Clients of an accident
//
// One client holds a lock and renews it. Two rivals try it about five times a second, and pass a
// second lock around. One has been running all along, and the other starts after the accident. All
// are in one process, but each has its own connections and state. At each grant, the earlier
// holders are asked whether they still hold the lock.
package accident
