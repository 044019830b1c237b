// Command peer locks on the nodes that its arguments name. It reads requests of the form "VERB NAME
// [TOKEN]", one on each line, and answers each in JSON. It compiles with every version under test.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

type reply struct {
	Token string
	Owner string
	Fence uint64
	Taken bool
	Ran   bool
	Pause time.Duration
	Error string
}

// What not every version can do is added by the other files, which are built only with those that can.
var (
	options   []redlock.Option
	unguarded []redlock.Option // turn the default guard off
	previous  = func() []redlock.Option { return nil }
	verbs     = map[string]func(ctx context.Context, locker *redlock.Locker, name string) (*redlock.Lock, error){}
	pauseOf   = func(error) time.Duration { return 0 }
	doOnce    func(ctx context.Context, locker *redlock.Locker, name string) (ran bool, err error)
)

func main() {
	options = slices.Concat(options, unguarded, previous())
	// No key expires and no waiter polls while a test waits, so only a wake-up ends a wait.
	locker, err := redlock.New(os.Args[1:], append(options, redlock.WithTTL(time.Hour),
		redlock.WithRetryDelay(time.Hour, time.Hour), redlock.WithNodeTimeout(20*time.Second))...)
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close()

	ctx := context.Background()
	held := make(map[string]*redlock.Lock)
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		request := strings.Fields(in.Text())
		verb, name := request[0], request[1]
		var lock *redlock.Lock
		var r reply
		switch verb {
		case "try":
			lock, err = locker.TryAcquire(ctx, name)
		case "fence":
			lock, err = locker.TryAcquire(ctx, name, redlock.WithFencing(true))
		case "wait":
			lock, err = locker.Acquire(ctx, name)
		case "resume":
			lock, err = locker.Resume(ctx, []string{name}, request[2])
		case "renew":
			err = held[name].Renew(ctx)
		case "release":
			err = held[name].Release(ctx)
		case "once":
			r.Ran, err = doOnce(ctx, locker, name)
		default:
			if verbs[verb] == nil {
				log.Fatalf("unknown verb %q", verb)
			}
			lock, err = verbs[verb](ctx, locker, name)
		}

		if err != nil {
			r = reply{Taken: errors.Is(err, redlock.ErrTaken), Pause: pauseOf(err), Error: err.Error()}
		} else if lock != nil {
			held[name] = lock
			r = reply{Token: lock.Token(), Owner: lock.Owner(), Fence: lock.FencingToken()}
		}
		if err := json.NewEncoder(os.Stdout).Encode(r); err != nil {
			log.Fatal(err)
		}
	}
}
