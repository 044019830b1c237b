// Command redlock runs a command under a lock on Redis, and inspects such locks.
//
//	redlock run NAME -- CMD   run a command under a lock
//	redlock inspect NAME      show who holds a lock, node by node
//	redlock list              list the locks that are held
//	redlock watch             watch locks being acquired and released
//	redlock exporter          serve metrics for Prometheus, and a status page
//	redlock break NAME        take a lock away from its holder
//	redlock check             check whether the nodes are fit to hold locks
//	redlock bench             measure how fast this cluster is, from here
//	redlock demo              see a lock survive the loss of nodes; needs no Redis
//
// The nodes are given with --nodes or in REDLOCK_NODES.
package main

import (
	"context"
	"os"
)

func main() {
	ctx, stop := interruptible(context.Background())
	end := run(ctx, os.Args, os.Stdin, impatientWriter{ctx, os.Stdout}, impatientWriter{ctx, os.Stderr})
	stop()
	end.interrupt.Raise()
	os.Exit(end.status)
}
