package pool

import (
	"errors"

	"github.com/redquorum/go-redlock/internal/follow"
	"github.com/redquorum/go-redlock/internal/guide"
	"github.com/redquorum/go-redlock/internal/scripts"
)

// An old master misses the renewals on the new one, so its copy of a held lock expires. Keys linger
// for long enough that this cannot happen while any client still has a proof of that server. But a
// stalled server may execute an acquisition much later, and the node timeout that bounds the delay is
// the rival's own. So a grant that arrives after the proof has ended counts only when a new proof has
// come, and the server shows no pause under it.

var errMasterChanged = errors.New("the master may have changed meanwhile")

// verifyLateGrantLocked reports whether the grant for c has come too late to count by itself. Then
// it queues the call that decides, whose receiver delivers the result of c.
func (p *Pool) verifyLateGrantLocked(c *Call, grant Result) bool {
	if p.config.FailoverGuard == 0 {
		return false
	}
	now := p.config.Clock.Elapsed()
	proven := now <= p.follower.ProvenUntil() && c.epoch == p.follower.Epoch()
	if proven || !c.To.Wanted() { // An attempt that has ended counts no grant.
		return false
	}
	grant.Stale = c.stale
	verify := Call{Script: p.guard().Verify(), To: lateGrant{c.To, grant}, Node: c.Node, Began: now}
	if patient, ok := c.To.(guide.Patient); ok {
		verify.To = struct {
			Receiver
			guide.Patient
		}{verify.To, patient}
	}
	p.handleLocked(p.link, follow.Event{Kind: follow.Used, Call: verify.follow()})
	p.requeueLocked(verify)
	return true
}

// lateGrant is the receiver of a [scripts.Guard.Verify]. It passes a grant on if that succeeds.
type lateGrant struct {
	to    Receiver
	grant Result
}

func (g lateGrant) Wanted() bool { return g.to.Wanted() }

func (g lateGrant) Deliver(node int, verification Result) {
	err := verification.Err
	if err == nil {
		var state scripts.GuardState
		if state, err = scripts.ParseGuard(verification.Reply); state.Left > 0 {
			err = errMasterChanged
		}
	}
	result := g.grant
	if err != nil {
		// The cause is not wrapped. A redirect or a pause would suggest that no key has been set.
		result.Reply, result.Err = nil, errors.New("the lock was granted too late to count: "+err.Error())
	}
	g.to.Deliver(node, result)
}
