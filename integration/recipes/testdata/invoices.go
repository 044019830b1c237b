package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

// init waits for the end of the standard input, so that a test can start all replicas at once.
func init() {
	fmt.Println("ready")
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// sendInvoices takes so long that the lock must be renewed after a fault in its first seconds.
func sendInvoices(ctx context.Context) error {
	fmt.Println("sending")
	select {
	case <-time.After(redlock.DefaultTTL + 2*time.Second):
		fmt.Println("sent")
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func nodeAddrs() []string { return os.Args[1:] }
