// Package node maps votes to servers. A [Node] has one vote in a quorum, and a [pool.Pool] speaks to
// one server. Each kind of node has a file here, and [New] chooses among them.
//
// Package topology has the rules that choose a master. This package asks the witnesses, as follows.
//
// A poll of Sentinels or an election waits for two node timeouts, plus twice the time that its slowest
// witness has last taken. A question that it leaves open goes on for 15 seconds, and keeps its
// connection. So a slow witness costs one poll at most, and a frozen one only those that need its vote.
// For example, a lock with a TTL of 10 s is kept if a minority of the witnesses is frozen and the
// others take 0.8 s to reply.
//
// # Sentinels
//
// A group is asked for each new connection to the master, and twice a second while it is in use, or
// about once a second if its answers are the failover guard's proof.
// Without the failover guard, a poll that finds no majority waits a quarter of the node timeout for
// more answers. Each Sentinel has one connection for questions and one for announcements. They are
// replaced after 20 seconds of use or 10 idle ones, and so follow addresses that have been pointed
// at another group. While a Sentinel's master is down, or it knows too few peers, they are replaced
// sooner, with backoff, because a service name may lead to a better informed Sentinel next time.
//
// SENTINEL RESET during a partition shrinks the group that a client sees, so two clients can find
// different majorities. If the configured quorum is a majority of the group, that takes more than
// two resets.
//
// # Clusters
//
// A cluster is one vote, because a quorum across its shards would give two holders after a single
// failover.
//
// Under the failover guard, a hash tag in the key prefix puts all locks and the marker into one slot,
// so that the marker moves with them. Without a tag, the locks are spread over all masters, and each
// master keeps a marker in one of its own slots; see homes.lua in package scripts. In both cases, a
// master pauses if the import of a slot raises its epoch, because the same rise can win a lost slot back.
//
// Any plain address may turn out to be a member of a cluster, so its node begins as one. At first
// use it asks all listed addresses, and waits half a node timeout for a majority. From then on, a
// server must show a slot map with most of the known members: on each new connection, and ahead of
// a command if it has not done so for a second. After a cluster has shrunk, the server that shows
// the most members decides, if it shows at least half of those that have not been reset, or is
// listed in the URL.
//
// If most listed addresses come to lead to another cluster, a node follows within about five
// seconds when the old cluster is gone, and within 30 seconds of use when one of the addresses is a
// host name. If they are IP addresses and the old cluster still answers, the node stays, although
// new processes go to the other cluster.
//
// The first command goes to the first listed address, and waits for a node timeout if that member hangs.
// A node that sent nothing while its master hung loses one command to the timeout before it looks
// for the successor. A redigo pool can dial one server only, so it follows no redirects.
//
// Without the right to CLUSTER SLOTS, two members of one cluster are recognised only when they lead
// to the same server, a listing fails, and a URL with several members needs INFO.
//
// Under the failover guard, the members are asked with CLUSTER NODES, because the slot map leaves
// failed members out. Nothing may write the guard's marker on a master before it has won that
// election, because its predecessor grants locks until then. Connections that no election has
// needed for a minute are closed. When the elected master redirects a renewal with ASK, its election
// also covers the server that receives the renewal.
//
// One election reads about 4 kB in a cluster of six members, and 60 kB in one of 30.
package node
