package accident

// sentinelOperations returns what operators do to a healthy group with Sentinels.
func sentinelOperations() []Accident {
	inStep := (*Rig).catchUp
	return []Accident{
		{"all Sentinels are reset at once", inStep, func(r *Rig) { r.reset(r.sentinels...) }, settled},
		{"a Sentinel is removed and another added, then a failover", inStep, replaceSentinel, settled},
		{"the replica is removed and another added, then a failover", inStep, replaceReplica, settled},
		{"failover, demoted master accepts writes", inStep, demoteToWritable, settled},
	}
}

// replaceSentinel spares the two Sentinels that a URL may list alone, as no client could survive
// the loss of its only address.
func replaceSentinel(r *Rig) {
	r.step(r.sentinels[unlisted].Kill)
	r.step(func() error {
		s, err := r.startSentinel()
		if err == nil {
			r.sentinels[unlisted] = s
		}
		return err
	})
	r.resetInTurn()
	r.switchOver()
}

func replaceReplica(r *Rig) {
	r.step(r.replica.Kill)
	r.step(func() error {
		s, err := r.lab.Replica(r.master)
		if err == nil {
			r.replica = s
		}
		return err
	})
	r.resetInTurn()
	r.switchOver()
}

// demoteToWritable does not leave the demotion to the Sentinels, since they would also disconnect
// the clients.
func demoteToWritable(r *Rig) {
	r.do(r.master, "CONFIG", "SET", "replica-read-only", "no")
	r.switchOver()
	r.follow(r.replica, r.master)
}
