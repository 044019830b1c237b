package admin_test

import (
	"context"
	"fmt"
	"time"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// newExample returns an Admin of embedded nodes, on which a worker holds locks.
func newExample(names []string) (*admin.Admin, func()) {
	cluster, err := redlocktest.New(3)
	if err != nil {
		panic(err)
	}
	if err := cluster.Node(0).Restart(); err != nil {
		panic(err)
	}
	worker, err := redlock.New(cluster.Addrs(), redlock.WithOwner("worker 7"))
	if err != nil {
		panic(err)
	}
	for _, name := range names {
		if _, err := worker.Acquire(context.Background(), name); err != nil {
			panic(err)
		}
	}
	a, err := admin.New(cluster.Addrs(), redlock.WithNodeTimeout(5*time.Second)) // the machine may be busy
	if err != nil {
		panic(err)
	}
	return a, func() {
		_ = a.Close()
		_ = worker.Close()
		cluster.Close()
	}
}

func ExampleAdmin_List() {
	a, stop := newExample([]string{"order:1", "order:2", "invoices"})
	defer stop()

	for status, err := range a.List(context.Background(), "order:*") {
		if err != nil {
			fmt.Println(err) // too few nodes replied: the list is incomplete
			break
		}
		fmt.Println(status.Name, "is", status.State, "by", status.Owner)
	}
	// Unordered output:
	// order:1 is held by worker 7
	// order:2 is held by worker 7
}

func ExampleAdmin_Check() {
	a, stop := newExample(nil)
	defer stop()

	report, err := a.Check(context.Background())
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, finding := range report.Findings {
		if finding.Level == admin.LevelWarning && finding.What == "prepare" {
			fmt.Println("the first lock on a node will wait for the guard")
			break
		}
	}
	// Output:
	// the first lock on a node will wait for the guard
}
