package sim_test

import (
	"log/slog"

	"github.com/redquorum/go-redlock/redlock"
)

// silent keeps the warnings of thousands of histories out of the output.
var silent = redlock.WithLogger(slog.New(slog.DiscardHandler))

// newLocker returns a Locker that has a guard or a log only if the options give it one.
func newLocker(addrs []string, options ...redlock.Option) (*redlock.Locker, error) {
	return redlock.New(addrs, append([]redlock.Option{redlock.WithoutGuard(), silent}, options...)...)
}
