package relay_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/redsync/internal/relay"
	"github.com/redquorum/go-redlock/adapters/redsync/redis"
)

// hung is a pool that ignores its context.
type hung struct {
	calls  atomic.Int32
	resume chan struct{}
}

func (h *hung) Get(context.Context) (redis.Conn, error) {
	h.calls.Add(1)
	<-h.resume
	return nil, errors.New("resumed")
}

func TestAPoolThatNeverReturnsCostsBoundedCallsAndDoesNotBlockClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := &hung{resume: make(chan struct{})}
		defer close(pool.resume)
		r := relay.New(pool)
		for pipe := range 5 {
			conn, err := r.Dial(t.Context())
			require.NoError(t, err)
			for i := range 1000 {
				require.NoError(t, conn.Send("EVAL", "return 1", 1, "key", fmt.Sprint(pipe, "-", i)))
			}
			require.NoError(t, conn.Close())
		}
		synctest.Wait()
		require.EqualValues(t, 4096, pool.calls.Load())
		began := time.Now()
		r.Close()
		require.Equal(t, 5*time.Second, time.Since(began))
	})
}

func TestACommandOnANewPipeDoesNotOvertakeOneOnAnOldPipe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := &hung{resume: make(chan struct{})}
		r := relay.New(pool)
		defer r.Close()
		for _, script := range []string{"acquire", "release"} {
			conn, err := r.Dial(t.Context())
			require.NoError(t, err)
			require.NoError(t, conn.Send("EVAL", script, 1, "key", "token"))
			require.NoError(t, conn.Close())
		}
		synctest.Wait()
		assert.EqualValues(t, 1, pool.calls.Load())
		close(pool.resume)
		synctest.Wait()
		assert.EqualValues(t, 2, pool.calls.Load())
	})
}
