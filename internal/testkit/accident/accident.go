// Package accident makes a replicated Redis fail over or forget while the clients of any lock
// library compete on it, and counts how often two of them hold one lock.
package accident

import (
	"os"
	"path/filepath"

	"github.com/gomodule/redigo/redis"
)

// An Accident happens to a [Rig] while a lock is held.
type Accident struct {
	Title   string
	prepare func(*Rig) // before the lock is granted
	strike  func(*Rig)
}

// Covered returns the accidents that the failover guard promises to survive.
func Covered() []Accident {
	inStep, lagging := (*Rig).catchUp, (*Rig).lag
	return []Accident{
		{"master crashes, replica in step", inStep, func(r *Rig) { r.catchUp(); crash(r) }},
		{"master crashes, replica lags", lagging, crash},
		{"master hangs, replica lags", lagging, func(r *Rig) { r.step(r.master.Freeze); r.failOver() }},
		{"failover, old master runs on", inStep, func(r *Rig) { r.catchUp(); r.switchOver() }},
		{"failover and back, replica lags", lagging, func(r *Rig) { r.switchOver(); r.repair(); r.switchOver() }},
		{"master restarts empty", inStep, restartEmpty},
		{"master restarts from a snapshot", func(r *Rig) { r.do(r.master, "SAVE") }, func(r *Rig) { r.step(r.master.Restart) }},
		{"FLUSHALL", inStep, func(r *Rig) { r.do(r.master, "FLUSHALL") }},
	}
}

// StaleName returns an accident that breaks an assumption of the guard. It needs the setup [Name].
func StaleName() Accident {
	return Accident{"holder's name stays on the old master", (*Rig).catchUp, func(r *Rig) {
		r.catchUp()
		r.promote(r.names[rivalView])
	}}
}

func crash(r *Rig) {
	r.step(r.master.Kill)
	r.failOver()
}

func restartEmpty(r *Rig) {
	r.step(func() error {
		config, err := redis.StringMap(r.master.Do("CONFIG", "GET", "dir"))
		if err != nil {
			return err
		}
		return os.RemoveAll(filepath.Join(config["dir"], "dump.rdb"))
	})
	r.step(r.master.Restart)
}
