// Package matrix tries the library under every fault that a real deployment meets: fault × operation × number of
// nodes that have it.
//
// What is expected is data, table.txt; a parser, one runner for all cells, and for each fault two functions, one
// that inflicts it on a node and one that heals it, are the code.
//
// The cells of one fault are tried together, in a round. Each number of affected nodes has a cluster of its own,
// and each operation a Locker and a lock of its own, made and used before the fault comes, since a fault that finds
// nothing open is the easy case. Several callers acquire at once, and several release, so that faults meet bundles too. Then:
//
//  1. everything is set up, and the connections and goroutines that this takes are counted;
//  2. the fault is inflicted, and all operations run while it lasts; by its end, attempts say what is wrong, and where;
//  3. it is healed; whoever lives is tried once more; what is held is released;
//  4. within the time limit of await, which is far less than the TTL, no node has a key left, and there are no more connections
//     and goroutines than before; then the Lockers are closed, and there is none.
//
// The clusters live for the whole run: what one round leaves behind turns the next one red.
//
// # Stalls
//
// On an overloaded machine, a healthy node can miss the node timeout, and the library is then right
// to fail. So the harness pings the nodes during a round. A red cell is excused if a stall of its
// cluster or of this process began before it turned red, and a stall can explain all its problems.
// It can explain a call that fails or is slow, but never two holders, a success that the table
// forbids, or anything that is left behind.
//
// If all red cells are excused, they are logged and the round is played again. The third play counts
// whatever has stalled, so a round passes only by a play in which every cell is green.
package matrix
