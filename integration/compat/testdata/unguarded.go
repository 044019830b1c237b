package main

import "github.com/redquorum/go-redlock/redlock"

// init leaves the peer with a guard only if it sets one, like the versions that have no default.
func init() { unguarded = []redlock.Option{redlock.WithoutGuard()} }
