//go:build !unix

package main

import (
	"errors"
	"os"
	"time"
)

// cpuTime returns 0 without getrusage, and the report then leaves CPU time out.
func cpuTime() time.Duration { return 0 }

func limitCPU(*os.Process, int, time.Duration) error { return errors.ErrUnsupported }
