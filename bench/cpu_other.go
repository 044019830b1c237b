//go:build !unix

package main

import "time"

// cpuTime returns 0 without getrusage, and the report then leaves CPU time out.
func cpuTime() time.Duration { return 0 }
