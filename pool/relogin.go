package pool

import (
	"context"
	"time"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool/internal/dial"
)

// credentialsEvery is the longest time between two calls of Config.Credentials for an open
// connection. It suits a source that renews its tokens five minutes before they expire.
const credentialsEvery = 4 * time.Minute

// maxLoginPause is the longest pause after the server has refused renewed credentials.
const maxLoginPause = 30 * time.Second

// stayLoggedIn sends renewed credentials on the open connection until stop is called. Services close
// a connection whose token has expired, and then do so on all nodes at once.
func (p *Pool) stayLoggedIn(in *dial.Login) (stop func()) {
	if in == nil {
		return func() {}
	}

	ctx, cancel := context.WithCancel(p.ctx)
	p.wg.Go(func() {
		for pause := minPause; sleep(ctx, pause); {
			next := in.AwaitNext(ctx, jittered(credentialsEvery), p.slowLimit())
			if next == nil {
				pause = maxPause
				continue
			}

			done := make(chan error, 1)
			p.Start(Call{
				Script: scripts.Command("AUTH", next.Args()...), Began: p.config.Clock.Elapsed(), Once: true,
				To: ReceiverFunc(func(_ int, r Result) { done <- r.Err }),
			})
			err := <-done
			if err == nil {
				in, pause = next, minPause
			} else {
				pause = min(max(2*pause, maxPause), maxLoginPause) // The old login holds meanwhile.
			}
		}
	})
	return cancel
}
