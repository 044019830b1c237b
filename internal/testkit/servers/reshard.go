package servers

import (
	"errors"
	"math/rand/v2"
	"net"
	"time"

	"github.com/gomodule/redigo/redis"
)

// MoveSlot moves a slot from one master of a cluster to another, key by key and in random order. It
// waits for linger after the first key, so that clients meet a slot that is half moved.
func MoveSlot(slot int, from, to *Server, linger time.Duration) error {
	fromID, errFrom := redis.String(from.Do("CLUSTER", "MYID"))
	toID, errTo := redis.String(to.Do("CLUSTER", "MYID"))
	err := errors.Join(errFrom, errTo)
	// A member refuses a step until it has heard of the latest failover, so each is repeated.
	step := func(s *Server, command string, args ...any) {
		if err == nil {
			err = Await("a step in the move of a slot", func() (bool, error) {
				_, err := s.Do(command, args...)
				return err == nil, err
			})
		}
	}
	step(to, "CLUSTER", "SETSLOT", slot, "IMPORTING", fromID)
	step(from, "CLUSTER", "SETSLOT", slot, "MIGRATING", toID)
	ip, number, _ := net.SplitHostPort(to.Addr())
	for ; err == nil; linger = 0 {
		var keys []string
		if keys, err = redis.Strings(from.Do("CLUSTER", "GETKEYSINSLOT", slot, 100)); len(keys) == 0 {
			break
		}
		step(from, "MIGRATE", ip, number, keys[rand.N(len(keys))], 0, 10_000, "REPLACE")
		time.Sleep(linger)
	}
	step(to, "CLUSTER", "SETSLOT", slot, "NODE", toID)
	step(from, "CLUSTER", "SETSLOT", slot, "NODE", toID)
	return err
}
