// Package endurance lets processes use locks in every way for an hour, while they and the nodes
// fail. "make hour" runs it, and LENGTH=5m shortens it.
//
// Each process has seven clients, which take locks and permits, elect leaders, and read and write
// under shared locks, with a TTL of 2 s. Processes are killed, stopped and replaced, except for
// one, whose goroutines and heap must stay within bounds. A separate server observes every critical
// section. Four setups run side by side:
//
//   - Five nodes with the restart guard are killed, emptied, paused and slowed down.
//   - Behind three Sentinels with the failover guard, the master crashes after its replica has
//     missed a second.
//   - A cluster without a guard has planned failovers, and slots that stay half moved for up to two
//     TTLs. Its masters do not crash, because it could then forget locks.
//   - A cluster with the failover guard has crashes, lost data and partitions. It is skipped where
//     the network cannot be cut.
//
// Beside them, four more processes move from a Sentinel group to three nodes with another key
// prefix, and roll back, again and again. Meanwhile the master crashes and nodes are lost. One move
// with its rollback takes about a minute, and is completed however short LENGTH is.
package endurance
