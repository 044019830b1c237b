package main

import (
	"bytes"
	"context"
	"log"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestTheJobRunsOnceOnFiveInstances(t *testing.T) {
	var output bytes.Buffer
	log.SetOutput(&output)
	synctest.Test(t, func(t *testing.T) {
		year, month, day := time.Now().Date()
		time.Sleep(time.Until(time.Date(year, month, day+1, 2, 59, 45, 0, time.Local)))
		cluster := redlocktest.StartPiped(t, 3)
		for i := range cluster.Len() {
			require.NoError(t, cluster.Node(i).Restart())
		}

		// The restarts are more than a window before the job, which then waits for the guard's pause.
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		var late *redlock.Locker // as if the clock of its instance were behind
		var instances sync.WaitGroup
		for range 5 {
			locker, err := redlock.New(cluster.Addrs(), redlock.WithDialer(cluster.Dial))
			require.NoError(t, err)
			defer locker.Close()
			late = locker
			instances.Go(func() { assert.NoError(t, schedule(ctx, locker)) })
		}
		instances.Wait()
		onOneInstance(t.Context(), late, "report", 10*time.Second)
	})
	require.Equal(t, 1, strings.Count(output.String(), "writes the report"), output.String())
	require.NotContains(t, output.String(), "report: ", "an instance has logged an error")
}
