package config

import (
	"context"
	"log/slog"

	"github.com/redquorum/go-redlock/internal/base/ration"
)

// DefaultLogger is the logger of a Locker that was given none. It passes its lines to
// whichever logger is [slog.Default] at the time, since programs often set that after making a Locker.
var DefaultLogger = slog.New(defaultHandler{})

// saidByDefault is [poolhooks.Hooks.Said] for DefaultLogger. Some programs make a Locker for each lock.
var saidByDefault ration.Ration

type defaultHandler struct{}

func (defaultHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return slog.Default().Enabled(ctx, level)
}

func (defaultHandler) Handle(ctx context.Context, r slog.Record) error {
	return slog.Default().Handler().Handle(ctx, r)
}

func (defaultHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return slog.Default().Handler().WithAttrs(attrs)
}

func (defaultHandler) WithGroup(name string) slog.Handler {
	return slog.Default().Handler().WithGroup(name)
}
