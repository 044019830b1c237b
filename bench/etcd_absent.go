//go:build !etcd

package main

import (
	"fmt"
	"os/exec"
)

// etcd's client is large, so only make bench compiles it.
func startEtcd() (_ *peer, stop func() error, err error) {
	return nil, func() error { return nil }, fmt.Errorf("built without -tags etcd: %w", exec.ErrNotFound)
}
