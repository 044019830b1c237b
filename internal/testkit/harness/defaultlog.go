package harness

import (
	"context"
	"log"
	"log/slog"
	"testing"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/redlock"
)

// WithDefaultLogger undoes the silence of [ColdLocker], as if no logger had been given.
func WithDefaultLogger() redlock.Option { return redlock.WithLogger(config.DefaultLogger) }

// RedirectDefaultLog gives [slog.Default] a handler until the test ends. That test must not be parallel.
func RedirectDefaultLog(t *testing.T, to slog.Handler) {
	t.Helper()
	logger, output, flags := slog.Default(), log.Writer(), log.Flags()
	t.Cleanup(func() {
		slog.SetDefault(logger)
		log.SetOutput(output) // SetDefault has redirected package log too, and does not undo that.
		log.SetFlags(flags)
	})
	slog.SetDefault(slog.New(to))
}

// BlockDefaultLog makes [slog.Default] block until the test ends, as it does if nobody reads standard error.
func BlockDefaultLog(t *testing.T) {
	t.Helper()
	RedirectDefaultLog(t, stuckHandler{slog.DiscardHandler, t.Context().Done()})
}

type stuckHandler struct {
	slog.Handler
	freed <-chan struct{}
}

func (stuckHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h stuckHandler) Handle(context.Context, slog.Record) error {
	<-h.freed
	return nil
}
