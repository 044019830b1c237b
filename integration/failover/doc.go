// Package failover tests that a lock keeps one holder on real servers that fail over. Package
// internal/testkit/accident has the servers and the clients. A test fails on a second holder, on a
// fencing number that does not grow, and if clients get no lock from healthy servers afterwards.
//
// # Random histories
//
// A history has new servers, behind Sentinels or in a cluster, with a random number of replicas. It
// takes twelve single steps at random moments, and never waits for the servers to settle: it freezes,
// thaws, kills or starts one, cuts or heals the network, restarts clients, or gives an operator's
// command. One team of clients has the default guard. The clients of another have different
// TTLs, guards and node timeouts.
//
// About one history in twenty finds the mutant sentinel-epoch-ignored, so a search needs some dozens.
// The flag -seed repeats the random choices, though not the timing of the servers, on which later
// steps depend. A history that fails logs its steps, and with -steps all do:
//
//	make accidents ACCIDENTS=1 TESTFLAGS='-run Histories/Sentinels -seed 10 -steps'
//
// On a machine that is too busy, clients get no locks, and the test fails. Lower -at-once then.
//
// # Named accidents
//
// These have a known outcome, so a test also fails if a harmless one, such as a planned failover of a
// cluster, costs the holder its lock. They also cover a name in front of the servers, and what operators
// do to a cluster without the guard. Up to three follow each other, so some strike during a pause. The
// TTL and the guard are 2 s, and 8 s on a cluster, so that a held lock outlasts an election there.
//
// Clients with no option meet one lossy failover behind Sentinels, and one in a cluster. Beside them,
// a team without a guard must get two holders.
//
// The flag -unguarded shows that the accidents give two holders without the guard:
//
//	make accidents TESTFLAGS="-run Accidents -accidents 8 -only 'cut off' -unguarded"
package failover
