package scripts

import "time"

// This file has the calls for an address that leads to one master after another, with no witnesses to say which.

// promotion is the last argument of a call from [Call.AfterPromotion]. It is PROMOTION in the Lua.
const promotion = "promotion"

// AfterPromotion returns a call under the guard whose pause is longer on the promoted successor of the master with
// a replication id. If the id is empty, it is longer on any server. It must follow [Call.OrID].
//
// A lock that needs a pause keeps the usual one, because it relies on the shortest that a rival can have.
func (c *Call) AfterPromotion(longer time.Duration, of string) *Call {
	if c.Script == nil || !c.Script.isGuard || (c.NeedsPause() && !c.anyPause) {
		return c
	}

	with := *c
	with.setArgs(c.Args[1:], []any{of, milliseconds(longer), promotion})
	return &with
}

// NotAfter returns a renewal from [Guard.Protect] that the promoted successor of the master with a replication
// id refuses. Any other call is returned as it is.
func (c *Call) NotAfter(replicationID string) *Call {
	if replicationID == "" || c.plain == nil || !c.renews() || c.Effect == 0 {
		return c
	}

	with := *c
	with.setArgs(c.Args[1:], []any{replicationID})
	return &with
}

// Returned tells a master that the address leads to it. That begins a pause if it has lost a replica, and has not
// been told so for the length of a silence; see lua/returned.lua.
func (g Guard) Returned(silence time.Duration) *Call {
	return newCall(returned, []string{g.marker(), replicasKey(g.KeyPrefix)}, int64(silence/time.Second))
}

// A Role is the reply to [Guard.Role].
type Role int64

// The roles. Any other value means that the server has not shown its role.
const (
	Master  Role = 1
	Replica Role = -1
)

// Role asks the server with a run id for its [Role]. With pause, it also begins a pause if that is a master.
func (g Guard) Role(runID string, pause bool) *Call {
	deletes := "0"
	if pause {
		deletes = "1"
	}
	return newCall(role, []string{g.marker()}, runID, deletes)
}

// ParseRole reads the reply to [Guard.Role].
func ParseRole(reply any) Role {
	number, _ := reply.(int64)
	return Role(number)
}
