package accident

import "slices"

// An Accident happens to a [Rig] while a lock is held.
type Accident struct {
	Title     string
	prepare   func(*Rig) // before the lock is granted
	strike    func(*Rig)
	aftermath aftermath
}

// An aftermath is the state in which an accident leaves the clients until the Rig heals.
type aftermath int

const (
	settled   aftermath = iota // There is nothing to heal.
	intact                     // There is nothing to heal, and held locks must be kept.
	unnoticed                  // Held locks must be kept, and the guard must not even pause.
	divided                    // The holder's side may get no locks, but the rivals must.
	blocked                    // The rivals may get no locks.
)

func (a aftermath) needsHealing() bool { return a == divided || a == blocked }

// KeepsLocks reports whether a lock that is held must survive the accident.
func (a Accident) KeepsLocks() bool { return a.aftermath == intact || a.aftermath == unnoticed }

// MayPause reports whether the guard may pause after the accident.
func (a Accident) MayPause() bool { return a.aftermath != unnoticed }

// For returns all accidents through which this library keeps one holder in a setup: with the
// failover guard, or without it in the setup [Cluster].
func For(setup Setup) []Accident {
	switch setup {
	case Name:
		return append(Covered(), staleNameOfAWritableReplica())
	case Network:
		return slices.Concat(Covered(), sentinelOperations(), partitions())
	case Cluster:
		return clusterOperations()
	case GuardedCluster:
		return slices.Concat(shardFailures(), shardPartitions(), harmlessToAShard())
	default:
		return slices.Concat(Covered(), sentinelOperations())
	}
}

// Covered returns the failures of servers that the failover guard promises to survive, behind a
// name as well as behind Sentinels.
func Covered() []Accident {
	inStep, lagging := (*Rig).catchUp, (*Rig).lag
	return []Accident{
		{"master crashes, replica in step", inStep, func(r *Rig) { r.catchUp(); crash(r) }, settled},
		{"master crashes, replica lags", lagging, crash, settled},
		{"master hangs, replica lags", lagging, func(r *Rig) { r.step(r.master.Freeze); r.failOver() }, settled},
		{"failover, old master runs on", inStep, func(r *Rig) { r.catchUp(); r.switchOver() }, settled},
		{"failover and back, replica lags", lagging, func(r *Rig) { r.switchOver(); r.repair(); r.switchOver() }, settled},
		{"master restarts empty", inStep, restartEmpty, settled},
		{"master restarts from a snapshot", func(r *Rig) { r.do(r.master, "SAVE") }, func(r *Rig) { r.step(r.master.Restart) }, settled},
		{"FLUSHALL", inStep, func(r *Rig) { r.do(r.master, "FLUSHALL") }, settled},
	}
}

// StaleName returns an accident that breaks an assumption of the guard. It needs the setup [Name].
func StaleName() Accident {
	return Accident{"holder's name stays on the old master", (*Rig).catchUp, func(r *Rig) {
		r.catchUp()
		r.promote(r.names[rivalView])
	}, settled}
}

// StrandedHolder returns an accident in which the new master lacks the lock, and the holder cannot
// learn that. Only a pause then prevents two holders. It needs the setup [Network] or [GuardedCluster].
func StrandedHolder() Accident {
	return Accident{"master crashes, replica lags, holder is cut off", (*Rig).lag, func(r *Rig) {
		if r.setup == GuardedCluster {
			r.strandHolder()
			crashShard(r)
			return
		}
		r.network.Cut(r.side(holderView), parties(r.master, r.replica))
		crash(r)
	}, settled}
}

// staleNameOfAWritableReplica keeps the guard's assumption, because the old master is demoted
// before the new one is promoted. It cannot replicate, so nothing overwrites the holder's key, and
// only its role shows that a renewal there is worthless.
func staleNameOfAWritableReplica() Accident {
	return Accident{"holder's name stays on a demoted master that accepts writes", (*Rig).catchUp, func(r *Rig) {
		r.do(r.master, "CONFIG", "SET", "replica-read-only", "no")
		r.do(r.master, "CONFIG", "SET", "masterauth", "wrong")
		r.follow(r.master, r.replica)
		r.promote(r.names[rivalView])
	}, divided}
}

func crash(r *Rig) {
	r.step(r.master.Kill)
	r.failOver()
}

func restartEmpty(r *Rig) {
	r.step(func() error { return r.master.RemoveFile("dump.rdb") })
	r.step(r.master.Restart)
}
