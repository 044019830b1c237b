// Package topology decides which server is the master. Sentinels and the members of a Redis Cluster
// are witnesses: what they say goes in, and a master or the reason for none comes out. The package
// does no I/O and reads no clock, and its types are not safe for concurrent use.
//
// Witnesses may be dead, hung, stale, reset, split, behind NAT, or missing from the URL. The rules
// for a Sentinel [Group] are:
//
//   - Majority. The master is the server that most Sentinels of the group name. Without the
//     failover guard, the highest epoch decides if no majority agrees in time.
//   - Same epoch. Under the failover guard, the majority must also show the same config epoch. Any
//     two majorities share a Sentinel, so a master that was replaced returns in a higher epoch.
//   - Whole group. The group is every Sentinel that the URL lists or that a witness knows, dead or
//     alive. Those that the URL lacks are asked at the addresses that their peers announce.
//     No vote is remembered: a new process must be as safe as an old one, and a remembered size would
//     stop a process for good when the group shrinks.
//   - One vote. A Sentinel has one vote under all its addresses. At an announced address it must
//     show the id under which it was announced.
//   - Reset. A Sentinel that knows fewer Sentinels than its quorum has forgotten some. If only such
//     witnesses have answered, the votes must reach that quorum, too. Beside a better informed witness,
//     it has no vote until it knows its quorum or a majority of the group. It may have lost its
//     file, and it learns of a failover from the same messages that introduce its peers.
//   - URL first. Sentinels from earlier polls are asked only if no listed one answers that knows
//     its group, so that a group which was set up anew is followed.
//   - Identity. Two Sentinels name the same server if they give the same address or the same run id.
//     A server is refused if it has another run id, and was running when they read theirs.
//   - Vouching. A majority that gives a server's run id and an IP address spares the failover guard
//     a new connection.
//   - Economy. If listed Sentinels have decided the last poll, they are asked first. The others are
//     asked only if these fail, disagree or are slow, and every 20 seconds.
//
// The rules for a [Cluster] are:
//
//   - First contact. The cluster is the one to which most listed addresses lead. If too few answer
//     in time, it is the one to which most of those lead.
//   - Membership. A server carries locks only while its slot map has most of the members that we
//     know. Any other map is a reason for a [Census], and is never believed by itself.
//   - Succession. We leave our cluster only for one to which most listed addresses lead, and only if
//     no member of ours is left or a listed name has moved. A name is moved on purpose, while an IP
//     address is reused by accident.
//   - Rotation. The masters are asked for the map in turn, and others if all of them are in trouble.
//     While a master is in trouble, a census prefers the map that has replaced it.
//
// Under the failover guard, an [Election] also decides who owns the slot of the locks:
//
//   - Majority. The owner is the member that most members name, by its node id and config epoch.
//   - Whole cluster. The members are all that a voter knows: masters, replicas and dead ones. So an
//     old master and its successor count the same voters.
//   - One vote. A member has one vote under all its addresses, and a server of another cluster has none.
//   - Economy. The majority of the last election is asked first, and the others only if it fails.
//
// For both, an announced address is a hint, and one of several [Way]s:
//
//   - The listed address at which a server was reached comes before the one that it announces.
//   - A loopback address from another machine means that machine first, and ours second.
//   - A witness's certificate may be for its own name or address, or for a name in the URL.
package topology
