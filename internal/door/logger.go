package door

import "log/slog"

// NoLogger is the logger of a Locker that was given none. Its identity tells it from a logger with
// which a program asks for silence.
var NoLogger = slog.New(slog.DiscardHandler)
