// Package pool speaks to one server. It has the server's address, its connection, and what is known of its health.
//
// [Pool.Start] takes a [Call] and returns. The reply goes to the call's [Receiver]. All
// calls share one connection, which keeps them in order: a release cannot overtake the
// acquisition before it. A caller that seems to be alone writes its call itself. Otherwise a goroutine
// writes the calls of several. Another one connects, reads the replies, and connects again. A caller that is
// alone may also read its own reply: see [Pool.FlushAndRead].
//
// A node that cannot be reached is suspect. Calls to it fail at once, with the cause, until an attempt to connect
// succeeds; the pauses between these increase. A node that does not reply in time is suspect, too, until it has
// caught up. It keeps its connection, but gets no acquisitions, and no calls whose receiver takes no late reply.
// If a Locker has no quorum without that node, its acquisitions wait for the node until their own timeout.
//
// When a connection breaks, each call on it learns whether it was [Never] sent or whether its outcome
// is unknown ([Maybe]). If the connection had worked before, calls that set no keys are first sent
// once more, on a new one.
//
// Programs need the errors, [Stat], [Change], and the types of functions that package redlock takes. The rest is for that
// package, and may change.
//
// # Slow is not failed
//
// A timeout decides who stops waiting. Work that is only slow goes on, for 15 seconds or four timeouts,
// whichever is longer, and counts when it arrives: a lookup, a dial, a call for credentials, a check of
// the address. It may also hang, so a new attempt begins beside it every four timeouts. Only [Pool.Ask]
// and the test of a silent connection give up sooner, since somebody waits for their verdict.
//
// Under the failover guard, a renewal waits for a proof that is under way until its lock's deadline, and
// so does the attempt of a caller that can wait. Releases and other calls that need no proof pass them.
//
// # Following a failover
//
// A pool follows its address to another server, even if the old one keeps the connection open. It
// opens a second connection when [Config.Moved] or a refusal suggests that, after ten idle seconds,
// and otherwise every 15 to 30 seconds. An unused pool checks nothing; its next call waits for the
// check, for half a timeout at most. A new connection that fails, or leads to a replica, never
// replaces a working one. Under the restart guard, a server without a run id gets no routine
// checks, because each new connection would count as a restart.
//
// A second connection logs in and asks who the server is, in one round trip. It does the rest of the
// handshake only for another server.
//
// When a server ends the connection of a pool that has had no call for ten seconds, the pool connects
// once more. If it finds the same server, it closes that connection, and is [Idle] until its next call.
//
// A replica with "replica-read-only no" accepts writes that its master never sees. If INFO is
// allowed, a server that is a replica when the pool connects grants and renews nothing, although a
// key there still counts as a refusal. A later demotion is noticed at once if CONFIG GET showed
// that setting at the first connection, and otherwise with the next check. Under the failover
// guard, grants always stop at once.
//
// # Stale connections
//
// A router may forget a connection, and a login may expire. If a new connection works, the
// operation still succeeds:
//
//   - After a reset, renewals and releases are sent again. A release that was sent twice cannot
//     tell whether its keys were gone before, and reports success. The Locker repeats an attempt
//     with a new token, so an observer sees two. If the node refuses the second attempt because
//     the release of the first must be sent again, the attempt is sent once more behind that release.
//   - After half a timeout of silence, the pool tests a new connection. If only that one replies,
//     the old one counts as reset. This saves the operation if connecting takes less than a tenth
//     of the timeout. If the connections to Sentinels are silent too, it does so only after ten
//     idle seconds.
//   - After a refusal such as NOAUTH, NOPERM or READONLY, the call is sent again on a new
//     connection, with fresh credentials. If that does not help, the pool backs off.
//
// # Logins
//
// A password without a user is sent as "AUTH password" and, if the server refuses that, as "AUTH
// default password". Renewed credentials are sent on the open connection for calls. The connection
// of [Pool.Listen] cannot log in again, and is reopened when the server closes it.
//
// # Sharding proxies
//
// A proxy such as twemproxy or Envoy is recognised because it does not pass DBSIZE on, or because
// it runs a script but hangs up at the handshake. In the second case, connecting takes six
// connections at first, and three later. Behind any such proxy, a lock on several names fails
// permanently, because the proxy may keep the names on different servers.
package pool
