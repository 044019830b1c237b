package connpolicy

import "time"

// Guards are the settings of a node on which exclusion depends. A larger value is safer, and a guard
// of 0 is off.
type Guards struct{ Restart, Failover, Delay time.Duration }

// Max returns the greater of each setting.
func (g Guards) Max(other Guards) Guards {
	return Guards{Restart: max(g.Restart, other.Restart), Failover: max(g.Failover, other.Failover), Delay: max(g.Delay, other.Delay)}
}

// Covering returns the guards with those lengthened that are on, and too short for a promise of that
// length. The failover guard gets the margin for a second failover too.
func (g Guards) Covering(promise time.Duration) Guards {
	if g.Restart > 0 {
		g.Restart = max(g.Restart, promise)
	}
	if g.Failover > 0 {
		g.Failover = max(g.Failover, promise+SecondFailover(g.Delay))
	}
	return g
}

// LongestPause returns the longer pause of the two guards, or 0 if both are off.
func (g Guards) LongestPause() time.Duration {
	if g.Failover == 0 {
		return Quarantine(g.Restart)
	}
	return max(Quarantine(g.Restart), Pause(g.Failover, g.Delay))
}
