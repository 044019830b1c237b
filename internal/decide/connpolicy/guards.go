package connpolicy

import "time"

// Guards are the settings of a node on which exclusion depends. The length of a guard is the longest
// promise that it covers. A larger value is safer, and a guard of 0 is off.
type Guards struct {
	Restart, Failover, Delay time.Duration

	// Promotion is [PromotionPause] if the node allows for a slow failover without being told, and otherwise 0.
	Promotion time.Duration
}

// Max returns the greater of each setting.
func (g Guards) Max(other Guards) Guards {
	return Guards{
		Restart: max(g.Restart, other.Restart), Failover: max(g.Failover, other.Failover),
		Delay: max(g.Delay, other.Delay), Promotion: max(g.Promotion, other.Promotion),
	}
}

// Covering returns the guards with those lengthened that are on, and too short for a promise of that length.
func (g Guards) Covering(promise time.Duration) Guards {
	if g.Restart > 0 {
		g.Restart = max(g.Restart, promise)
	}
	if g.Failover > 0 {
		g.Failover = max(g.Failover, promise)
	}
	return g
}

// Length returns the longest promise that the guards cover.
func (g Guards) Length() time.Duration { return max(g.Restart, g.Failover) }

// LongestPause returns the longer pause of the two guards, or 0 if both are off. That of the failover
// guard has the margin for a second failover. A promotion may add to it.
func (g Guards) LongestPause() time.Duration {
	if g.Failover == 0 {
		return Quarantine(g.Restart)
	}
	return max(Quarantine(g.Restart), Pause(g.Failover+SecondFailover(g.Delay), g.Delay))
}
