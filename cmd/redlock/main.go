package main

import (
	"context"
	"os"

	"github.com/redquorum/go-redlock/cmd/redlock/internal/child"
)

func main() {
	ctx, stop := interruptible(context.Background())
	end := run(ctx, os.Args, os.Stdin, impatientWriter{ctx, os.Stdout}, impatientWriter{ctx, os.Stderr})
	stop()
	if end.interrupted {
		child.RaiseInterrupt()
	}
	os.Exit(end.status)
}
