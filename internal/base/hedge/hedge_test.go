package hedge_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/base/hedge"
)

// after returns an attempt that ignores its context.
func after(d time.Duration, value string, err error) func(context.Context) (string, error) {
	return func(context.Context) (string, error) {
		time.Sleep(d)
		return value, err
	}
}

func TestASlowAttemptCountsAfterNewerOnesHaveFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var discarded []string
		g := hedge.New(t.Context(), func(value string) { discarded = append(discarded, value) })
		g.Start(after(5*time.Second, "slow", nil))
		_, err := g.Await(time.Second)
		require.ErrorIs(t, err, hedge.ErrPending)

		refused := errors.New("refused")
		g.Start(after(0, "", refused))
		_, err = g.Await(time.Hour)
		require.ErrorIs(t, err, refused)

		g.Start(after(time.Minute, "slower", nil))
		value, err := g.Await(time.Hour)
		require.NoError(t, err)
		require.Equal(t, "slow", value)
		g.Close()
		require.Equal(t, []string{"slower"}, discarded)
	})
}

func TestTheFailureOfAnOlderAttemptDoesNotEndAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, refused, began := hedge.New(t.Context(), func(string) {}), errors.New("refused"), time.Now()
		defer g.Close()
		g.Start(after(time.Second, "", refused))
		g.Start(after(time.Hour, "", nil))
		_, err := g.Await(time.Minute)
		require.ErrorIs(t, err, refused)
		require.Equal(t, time.Minute, time.Since(began))
	})
}
