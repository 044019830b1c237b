package pool

import (
	"errors"
	"fmt"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/slots"
)

// Unless the key prefix has a hash tag, the locks of a cluster are in all its slots. A proof of the failover
// guard then holds for the slots that a majority names for this server, and the guard's keys are in one of them.
// A master therefore pauses if it gives up the slot that has those keys.

var errOtherSlot = errors.New("most of the cluster's members do not name this server as the owner of the lock's slot")

// explainNoHome returns the cause if a server has refused the guard's keys, and any other error as it is.
func (p *Pool) explainNoHome(err error) error {
	text, refused := scripts.ParseNoHome(refusal.Text(err))
	if !refused {
		return err
	}

	prefix := p.config.KeyPrefix
	advice := fmt.Sprintf("give the key prefix a hash tag: change it from %q to %q in all clients (see docs/failover-guard/setup.md#the-guard-on-a-cluster)",
		prefix, slots.WithTag(prefix))

	// The reason is not wrapped below, because a caller would wait for a moving slot without end.
	switch reason := redis.Error(text); refusal.Of(reason) {
	case refusal.Forbidden, refusal.ClusterDown:
		return reason
	case refusal.Interrupted:
		return fmt.Errorf("the failover guard cannot reach its keys on this master (%.200s); unless their slots are moving, %s", text, advice)
	default:
		return fmt.Errorf("%w (%.200s); %s", refusal.ErrUndeclared, text, advice)
	}
}
