//go:build unix

package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func newFIFO(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "fifo")
	require.NoError(t, syscall.Mkfifo(path, 0o600))
	return path
}

func TestASignalEndsTheWaitForASilentPipe(t *testing.T) {
	t.Parallel()
	cluster := redlocktest.Start(t, 1)
	for line, s := range map[string]syscall.Signal{
		"--password-file FIFO run job -- true":     syscall.SIGTERM,
		"--tls-ca FIFO list":                       syscall.SIGINT,
		"--tls-cert FIFO bench":                    syscall.SIGHUP,
		"--tls-cert /dev/null --tls-key FIFO demo": syscall.SIGQUIT,
	} {
		fifo := newFIFO(t)
		p := start(t, cluster, strings.Fields(strings.Replace(line, "FIFO", fifo, 1))...)
		var silent *os.File
		require.Eventually(t, func() bool { // This succeeds only once the command is reading.
			var err error
			silent, err = os.OpenFile(fifo, os.O_WRONLY|syscall.O_NONBLOCK, 0)
			return err == nil
		}, eventually, 10*time.Millisecond)
		p.signal(s)
		assert.Equal(t, exitSignal+int(s), p.status(), line)
		assert.Equal(t, s == syscall.SIGINT, p.diedOf(s), line)
		require.NoError(t, silent.Close())
	}
}

func TestWaitLimitsTheWaitForAPipeAndReportsNoConflict(t *testing.T) {
	t.Parallel()
	status, _, stderr := output(t, redlocktest.Start(t, 1), "--password-file", newFIFO(t), "run", "-w1", "-E0", "job", "--", "true")
	assert.Equal(t, exitRunFailed, status)
	assert.Contains(t, stderr, "--password-file: still waiting")
}

func TestABlockedWriteIsAbandonedOnlyAfterASignal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		defer reader.Close()
		ctx, cancel := context.WithCancelCause(t.Context())
		signal, began := &interruption{syscall.SIGTERM}, time.Now()
		time.AfterFunc(time.Hour, func() { cancel(signal) })
		_, err := impatientWriter{ctx, writer}.Write([]byte("unread"))
		require.ErrorIs(t, err, signal)
		assert.Equal(t, time.Hour+patience, time.Since(began))

		var last strings.Builder
		_, err = impatientWriter{ctx, &last}.Write([]byte("last words"))
		require.NoError(t, err)
		assert.Equal(t, "last words", last.String())
	})
}

func TestTheAlarmsOfManyNodesWaitOnceForAnOutputThatNobodyReads(t *testing.T) {
	r := runnerWith(t)
	synctest.Test(t, func(t *testing.T) {
		unread, stderr := io.Pipe()
		defer unread.Close()
		r.Root().ErrWriter = stderr
		log, began := r.alarms(t.Context()), time.Now()
		for range 5 {
			log.Warn("evicted")
		}
		assert.Equal(t, patience, time.Since(began))
	})
}
