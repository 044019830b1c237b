// Command failover prints two Markdown tables that compare go-redlock with other libraries when a
// replicated Redis fails over. It starts redis-server processes of its own. The flag -table selects
// one table: exclusion or availability. All locks have a TTL of 10 s, and the guard is the default one.
//
// # Exclusion
//
// This table shows what each accident does to mutual exclusion. It takes about a minute, and
// docs/benchmarks.md sums it up.
//
// Each cell says how many clients held one lock at the same time. An overlap lasts from the second
// grant until the first holder knows of its loss, or until the round ends, 15 to 30 s after the
// accident. "Two" shows that it can happen, but "one" does not show that it cannot. A pause is the
// time in which a new client got no free lock, without the time that Sentinels take to promote the
// replica.
//
// A lock of go-redlock counts as held while it has validity, and one of rueidislock, which has one
// key for each lock, until its context ends. redsync and redislock use go-redis with go-redlock's
// default timeout. Their locks are renewed after each third of the TTL, and given up at the first
// failure.
//
// # Availability
//
// This table shows whether held locks survive a failover or a slow client, and how soon new locks
// work. It takes about two and a half minutes.
//
// Each row has its own servers, which the libraries use side by side with different key prefixes.
// Sentinels and cluster members take a server for down after 2 s, and all locks of a cluster are on
// the shard that fails over. A killed or frozen master does not return.
//
// Each library has two clients. Once the guard's first pause is over, the holder takes four locks,
// spread over one renewal interval. Then the event begins, and for the next 60 s the other client
// tries a fresh name every 200 ms, without waiting for its earlier attempts. A cell says how many of
// the four locks are lost, if any, and gives the longest time without a grant of a fresh
// name. That time includes the failover itself, and is about 0.2 s if nothing fails. "For ever" means
// that there was no grant in the last 10 s.
//
// The rows with a busy CPU last 30 s, and run after the others so as not to disturb them. For each
// of these rows, the command runs itself with the flag -busy, which puts the clients and the busy
// goroutines into a process with GOMAXPROCS=1.
//
// The libraries and go-redis keep their defaults. go-redlock renews its locks automatically. A
// ticker renews those of redsync after each third of the TTL, with retries until the lock's deadline.
// By default go-redis reloads a cluster's slot map every 60 s unless it is redirected, which decides
// how soon redsync recovers from a master that no longer replies.
package main
