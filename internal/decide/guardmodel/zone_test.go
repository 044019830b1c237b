package guardmodel_test

import "time"

// A zone is a set of timings, which lets one state stand for all times at which its steps can happen.
// It is known as a difference bound matrix: instant a is at most z[a][b] after instant b.
type zone [instants][instants]time.Duration

const unbounded time.Duration = 1 << 61

// limit keeps the timings in which a is at most d after b, and reports whether there are any.
func (z *zone) limit(a, b instant, d time.Duration) bool {
	if z[b][a]+d < 0 {
		return false
	}
	for i := range z {
		if z[i][a] == unbounded {
			continue
		}
		for j := range z {
			if z[b][j] < unbounded {
				z[i][j] = min(z[i][j], z[i][a]+d+z[b][j])
			}
		}
	}
	return true
}

// within and after are limit for the time that has passed since an instant.
func (z *zone) within(d time.Duration, of instant) bool { return z.limit(now, of, d) }
func (z *zone) after(d time.Duration, of instant) bool  { return z.limit(of, now, -d) }

// forget lets an instant be at any time.
func (z *zone) forget(a instant) {
	for i := range z {
		z[a][i] = unbounded
		z[i][a] = unbounded
	}
	z[a][a] = 0
}

// stamp sets instants to now.
func (z *zone) stamp(all ...instant) {
	for _, a := range all {
		z.forget(a)
		z.within(0, a)
		z.after(0, a)
	}
}

// A horizon has the longest times that any rule passes to within and to after, for one instant.
type horizon struct{ within, after time.Duration }

const never = -unbounded

// wait lets any time pass. It also drops the bounds beyond the horizons, which no rule can notice. That
// leaves finitely many zones, and since it only adds timings, it hides no fault.
func (z *zone) wait(horizons [instants]horizon) {
	old := *z
	*z = anyTimes()
	for a := now + 1; a < instants; a++ {
		if longest := horizons[a].within; old.leastAge(a) > longest {
			z.after(longest+1, a)
			continue
		}
		for b := range instants {
			if d := old[a][b]; d < z[a][b] && max(d, old.leastAge(b)) <= horizons[b].after {
				z.limit(a, b, d)
			}
		}
	}
}

func (z *zone) leastAge(a instant) time.Duration { return -z[a][now] }

func anyTimes() (z zone) {
	for a := range instants {
		z.forget(a)
	}
	return z
}

func (z *zone) isPartOf(other *zone) bool {
	for i := range z {
		for j := range z {
			if z[i][j] > other[i][j] {
				return false
			}
		}
	}
	return true
}
