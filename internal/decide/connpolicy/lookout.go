package connpolicy

import "time"

// LookoutEvery is the longest time for which a Locker that holds a lock under a guard goes without asking its nodes.
const LookoutEvery = 5 * time.Second

// BreakWait is how long a holder that can reach its nodes may need to learn that its lock was broken. It
// allows for one question that is lost, and outlasts the validity of a lock with the default TTL.
const BreakWait = 2 * LookoutEvery

// Lookout returns how often a holder must ask under these guards, so that a pause leaves it time to restore its keys.
func (g Guards) Lookout() time.Duration { return min(g.LongestPause()/3, LookoutEvery) }
