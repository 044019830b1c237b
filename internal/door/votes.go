package door

// PendingVotes returns the nodes that have neither replied to the acquisition of a lock nor timed
// out yet. Package redlock sets it.
var PendingVotes func(Lock) []int
