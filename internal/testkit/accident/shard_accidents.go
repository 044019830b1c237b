package accident

import "github.com/redquorum/go-redlock/internal/testkit/servers"

// shardFailures returns the accidents in which the locks' shard of a guarded cluster loses data.
func shardFailures() []Accident {
	inStep, lagging := (*Rig).catchUp, (*Rig).lag
	return []Accident{
		{"shard's master crashes, replica lags", lagging, crashShard, settled},
		{"shard's master crashes, replica lags, then the slot moves", lagging, func(r *Rig) {
			r.strandHolder()
			crashShard(r)
			r.moveLockSlot()
		}, settled},
		{"shard's master restarts empty", inStep, func(r *Rig) { r.strandHolder(); restartEmpty(r) }, settled},
		{"FLUSHALL on the shard", inStep, func(r *Rig) { r.do(r.master, "FLUSHALL") }, settled},
	}
}

// shardPartitions returns the accidents in which two members of a guarded cluster claim the locks'
// slot, and both accept writes.
func shardPartitions() []Accident {
	inStep := (*Rig).catchUp
	return []Accident{
		{"shard's master is cut off with the holder, and the replica takes over", inStep, func(r *Rig) {
			r.isolate(r.master, holderView, rivalView)
			r.handOver("FAILOVER", "TAKEOVER")
		}, divided},
		{"shard's master is cut off with the holder, and the replica is elected", inStep, func(r *Rig) {
			r.isolate(r.master, holderView, rivalView)
			r.replaceMaster()
		}, divided},
		{"shard's master hangs, is replaced, and wakes cut off from the members", inStep, wakeCutOff, divided},
		// The takeover has the higher epoch, so the master that had the majority loses in the end.
		{"shard's replica is cut off with the rivals, takes over, and wins after healing", inStep, func(r *Rig) {
			r.isolate(r.replica, rivalView, holderView)
			r.handOver("FAILOVER", "TAKEOVER")
		}, blocked},
	}
}

// harmlessToAShard returns the accidents of a guarded cluster that lose no data of the locks.
func harmlessToAShard() []Accident {
	inStep := (*Rig).catchUp
	return []Accident{
		{"planned failover of the shard", inStep, func(r *Rig) { r.handOver("FAILOVER") }, intact},
		{"the locks' slot moves", inStep, (*Rig).moveLockSlot, intact},
		{"other slots move out of the shard", inStep, giveSlotsAway, unnoticed},
		{"other slots move out of the shard and back", inStep, lendSlots, intact}, // An import raises the epoch.
		{"another shard's master crashes", inStep, func(r *Rig) {
			r.step(r.others[0].master.Kill)
			r.others[0] = r.electReplica(r.others[0])
		}, unnoticed},
	}
}

func crashShard(r *Rig) {
	r.step(r.master.Kill)
	r.replaceMaster()
}

// strandHolder cuts the holder off until the repair. It would otherwise learn of its loss before a
// rival's next attempt, and hide a pause that is missing or too short.
func (r *Rig) strandHolder() { r.network.Cut(r.side(holderView), parties(r.seeds...)) }

// isolate leaves one member and the clients of one view to themselves.
func (r *Rig) isolate(member *servers.Server, with, without view) {
	r.setNodeTimeout(timeoutEndless, member)
	r.network.Cut(r.side(with, member), r.side(without, r.membersBut(member)...))
}

// wakeCutOff lets all clients reach the old master, which has not heard that it was replaced.
func wakeCutOff(r *Rig) {
	old := r.master
	r.setNodeTimeout(timeoutEndless, old)
	r.step(old.Freeze)
	r.network.Cut(parties(old), parties(r.membersBut(old)...))
	r.replaceMaster()
	r.step(old.Thaw)
}

// movedSlots is how many neighbours of lockSlot an accident moves.
const movedSlots = 10

func giveSlotsAway(r *Rig) {
	r.moveNeighbours(r.homeAndAway())
	r.givenAway += movedSlots
}

func lendSlots(r *Rig) {
	home, away := r.homeAndAway()
	r.moveNeighbours(home, away)
	r.moveNeighbours(away, home)
}

// homeAndAway returns the master of the shard that had lockSlot at the start, and that of another.
func (r *Rig) homeAndAway() (home, away *servers.Server) {
	if first := r.seeds[:2]; r.master != first[0] && r.master != first[1] { // The locks' slot has moved.
		return r.others[0].master, r.master
	}
	return r.master, r.others[0].master
}

func (r *Rig) moveNeighbours(from, to *servers.Server) {
	first := lockSlot + 1 + r.givenAway
	for slot := first; slot < first+movedSlots; slot++ {
		r.step(func() error { return servers.MoveSlot(slot, from, to, 0) })
	}
	// A replica that took over before it heard of a slot would leave that slot to its old master.
	for slot := first; slot < first+movedSlots; slot++ {
		r.awaitOwner(slot, to)
	}
}
