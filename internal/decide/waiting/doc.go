// Package waiting decides when a caller that waits for a lock joins a queue, sleeps, makes an
// attempt or leaves. It sends nothing, reads no clock, and is given its randomness.
//
// The waiters for a name queue at one node, where a release wakes the first of them, the head. If the
// lock had a quorum, it does so whatever that node's key holds. The node
// then records a claim: for a few round trips it wakes nobody else. A waiter rechecks the
// queue by joining again, which keeps its place, and wakes the head if the key is free and
// unclaimed. All this is only a hint, because a woken waiter must still win a quorum.
// A binding queue would starve its waiters beside other libraries, which ignore it.
//
// On a healthy network, the waiters for one name take turns. Under faults nobody starves, but
// shares may be unequal. A new rule must keep turns, or prevent starvation or an idle lock. Evening out
// shares under a fault is no reason for one.
//
// # Rules
//
// Each rule has its scenarios in the file of its name in testdata.
//
//  1. turn: A refused caller joins the queue, and makes one attempt for each turn that it is given.
//     Otherwise the cost of a release would grow with the number of waiters.
//  2. yield: A process that has just met rivals joins before its first attempt. It is awake, and
//     would always beat the waiter that it has woken. If it cannot join yet, it sleeps through the
//     claim of that waiter.
//  3. claim: A waiter sleeps through another's claim. Otherwise near waiters would overtake a
//     distant one. The client that caused the claim rechecks afterwards, in case nobody came.
//  4. backoff: The head retries with exponential backoff, because a wake-up can be lost. The
//     backoff grows no faster than time passes. Otherwise the quick retries of other rules would
//     put a waiter to sleep for seconds that has waited for milliseconds.
//  5. recheck: The others only recheck, the less often the further back they are. They make an
//     attempt once the queue has stalled, as it does behind a stopped process and a stray key. The
//     key of a single node is no stray, and an attempt could only pass the head during a slow hand-over.
//  6. expiry: Nobody sleeps much beyond the holder's TTL. A crashed holder wakes nobody, and the
//     waiters ahead may have given up. Behind readers a writer keeps rechecking wherever it
//     stands, because a release can shorten the TTL to that of a reader that has crashed.
//  7. split: A waiter that may have split the votes retries after a few round trips, with jitter
//     and backoff. Nobody may hold the lock, and then no release will come. If its vote may
//     have hidden a release from the queue, it rechecks after the claim that keeps it from waking.
//  8. follow: A waiter leaves a node that the holder keeps lacking. The holder may be cut off from
//     that node, and would never wake anybody there. Or waiters near that node pass its key among
//     themselves, and keep the holder off it. Behind readers a waiter stays, or others that queue
//     there would get turns, and pass its bar.
//  9. poll: A waiter that cannot be woken retries at its retry delay, as when the holder uses
//     another library.
//  10. rejoin: A waiter joins again if its place may be lost, and makes an attempt if the node does
//     not reply. Otherwise one failed node would stop everybody. If the node replies with an error,
//     the waiter queues elsewhere for at least five seconds, and until that node votes again. The node
//     may be unable to store a claim, and would then wake it again and again.
//  11. sweep: Some releases wake a waiter at every node, because clients can disagree on where the
//     queue is.
//  12. bar: A writer that has met readers keeps new ones out, unless they have a turn. Otherwise
//     overlapping readers would starve it. It does so at every node, because one would be outvoted.
//     A writer of several names does not: a holder of one of them may be about to read another.
//     Readers need not yield, given the bar.
//  13. admit: A reader that wins after waiting gives a turn to all readers in the queue. One that
//     finds readers holding the lock retries wherever it stands, because no release will wake it.
//  14. stray: If the queue's node has a key of no holder, a join cannot tell that the lock is free.
//     A waiter suspects such a stray if its process has held the lock without that node in the last
//     five seconds, or if readers have refused it and that key is not theirs. It then makes a first
//     attempt as the head, or if its deadline is under a second away, and a writer that bars readers
//     tries instead of rechecking. Two things need no suspicion. A process whose callers keep giving
//     up without an attempt makes one every five seconds. And a woken waiter that wins some votes, but
//     not that of the queue's node, keeps its turn for a retry. Beside a stray, a reader's release
//     wakes only writers, because it cannot see whether other readers remain.
package waiting
