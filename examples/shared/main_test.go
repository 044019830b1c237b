package main

import (
	"bytes"
	"log"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestWorkersSearchTogetherAndTheRebuildRunsAlone(t *testing.T) {
	var output bytes.Buffer
	log.SetOutput(&output)
	log.SetFlags(0)
	synctest.Test(t, func(t *testing.T) {
		cluster := redlocktest.StartPiped(t, 3)
		locker, err := redlock.New(cluster.Addrs(), redlock.WithDialer(cluster.Dial))
		require.NoError(t, err)
		defer locker.Close()
		require.NoError(t, serve(t.Context(), locker))
	})
	all := output.String()
	before, after, alone := strings.Cut(all, "rebuild begins\nrebuild ends\n")
	require.True(t, alone, all)
	require.Equal(t, strings.Count(before, "begins"), strings.Count(before, "ends"), all)
	require.Contains(t, after, "search begins\nsearch begins\n", "the rebuild does not wait until the workers are done")
	require.Equal(t, workers*searches, strings.Count(all, "search ends"))
}
