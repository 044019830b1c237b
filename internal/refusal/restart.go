package refusal

import (
	"errors"
	"fmt"
	"time"
)

// ErrRestarted is pool.ErrRestarted.
var ErrRestarted = errors.New("restart guard: the node may have forgotten locks, and grants none yet")

// RestartedError is the refusal that the restart guard gives in place of a server.
type RestartedError struct {
	Left time.Duration // until the node grants locks again
}

func (e *RestartedError) Error() string {
	return fmt.Sprintf("restart guard: the node may have forgotten locks, and grants none for another %v", e.Left)
}

func (e *RestartedError) Unwrap() error { return ErrRestarted }
