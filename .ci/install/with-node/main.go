// This program runs its arguments as a command, with a new embedded node in REDLOCK_NODES.
package main

import (
	"log"
	"os"
	"os/exec"

	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func main() {
	cluster, err := redlocktest.New(1)
	if err != nil {
		log.Fatal(err)
	}
	cmd := exec.Command(os.Args[1], os.Args[2:]...)
	cmd.Env = append(os.Environ(), "REDLOCK_NODES="+cluster.Addrs()[0])
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	err = cmd.Run()
	cluster.Close()
	if err != nil {
		log.Fatal(err)
	}
}
