// Command plain passes no option: it calls New with its arguments. It reads the
// requests "try", "release" and "valid" for one lock, and answers as ../peer.go does.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"

	"github.com/redquorum/go-redlock/redlock"
)

type reply struct {
	Taken bool
	Error string
}

func main() {
	locker, err := redlock.New(os.Args[1:])
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close()

	ctx := context.Background()
	var lock *redlock.Lock
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		var err error
		switch verb := in.Text(); verb {
		case "try":
			lock, err = locker.TryAcquire(ctx, "job")
		case "release":
			err = lock.Release(ctx)
		case "valid":
			if lock.Validity() == 0 {
				err = errors.New("the lock has ended")
			}
		default:
			log.Fatalf("unknown verb %q", verb)
		}

		var r reply
		if err != nil {
			r = reply{Taken: errors.Is(err, redlock.ErrTaken), Error: err.Error()}
		}
		if err := json.NewEncoder(os.Stdout).Encode(r); err != nil {
			log.Fatal(err)
		}
	}
}
