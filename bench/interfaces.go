package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/redis/rueidis"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

const aboutInterfaces = `This table times the other ways to lock, on one node. Each is compared with the nearest thing that others offer, which does less:

- A **permit** of ` + "`semaphore.Do`" + ` is compared with a plain lock. Nobody waits for it.
- ` + "**`DoOnce`**" + ` is compared with one ` + "`SET NX PX`" + `, which renews nothing, and does not look at what is in its way.
- ` + "**`DoAll`**" + ` is compared with ` + "`ObtainMulti`" + ` of redislock.
- ` + "**`redlock run NAME -- true`**" + ` is compared with ` + "`flock FILE true`" + `, which locks a local file.

The method is that of the table above, and times are in µs.`

// The names of the peers that only these rows have.
const (
	nameSetRueidis = "SET NX, rueidis"
	nameSetGoRedis = "SET NX, go-redis"
	nameFlock      = "flock"
)

// interfaceRows compare the other ways to lock with their peers, on one node.
func interfaceRows(addr string, round time.Duration) []*row {
	var rows []*row
	add := func(key, title string, subjects []subject) {
		rows = append(rows, &row{topic: topicInterfaces, key: "way-" + key, title: title, subjects: subjects, round: round})
	}

	add("permit-1", "a permit of 4, 1 goroutine", permitSubjects(1, 4, addr))
	add("permit-64", "a permit of 1024, 64 goroutines", permitSubjects(64, semaphore.PermitLimit, addr))
	for _, g := range []int{1, 64} {
		callers := fmt.Sprintf("%d goroutine%s", g, plural(g))
		add(fmt.Sprint("runs-", g), "`DoOnce` that runs, "+callers, jobSubjects(g, addr, true))
		add(fmt.Sprint("skips-", g), "`DoOnce` that skips, "+callers, jobSubjects(g, addr, false))
	}
	for _, names := range []int{2, 100} {
		add(fmt.Sprint("all-", names), fmt.Sprintf("`DoAll` with %d names", names), severalSubjects(names, addr))
	}

	if _, err := exec.LookPath(nameFlock); err == nil {
		add("run", "`redlock run`", commandSubjects(addr))
	}
	return rows
}

func noWork(context.Context, *redlock.Lock) error { return nil }

func permitSubjects(goroutines, permits int, addr string) []subject {
	name := freshName()
	do := func(ctx context.Context, l locks, _ int) error {
		return semaphore.Do(ctx, l.(*ours).locker, name, permits, noWork)
	}
	return []subject{
		of(nameOurs, goroutines, openedOurs([]string{addr}), do),
		pairs(nameBSM, goroutines, openedBSM(addr, goroutines)),
		pairs(nameRueidis, goroutines, openedRedsyncRueidis([]string{addr})),
	}
}

// jobWindow is shorter than the first pause, so that the new server is not too young for a job. It outlasts a row.
const jobWindow = lockTTL

var errWrongOutcome = errors.New("the job did not run or skip as planned")

// A claim makes one call for a job, and reports whether that has run it.
type claim func(ctx context.Context, l locks, name string) (ran bool, err error)

// jobSubjects call for jobs that are new, or else for one that another client has run.
func jobSubjects(goroutines int, addr string, runs bool) []subject {
	once := func(ctx context.Context, l locks, name string) (bool, error) {
		return l.(*ours).locker.DoOnce(ctx, name, jobWindow, noWork)
	}
	setRueidis := func(_ context.Context, l locks, name string) (bool, error) {
		err := (&byHandLock{client: l.(byHand).client, name: name, token: "1"}).set() //nolint:contextcheck // See byHand.
		if rueidis.IsRedisNil(err) {
			return false, nil
		}
		return err == nil, err
	}
	setGoRedis := func(ctx context.Context, l locks, name string) (bool, error) {
		return l.(*bsm).client.SetNX(ctx, name, "1", jobWindow).Result()
	}

	jobs := func(subject string, open opener, call claim) subject {
		name := freshName
		if !runs {
			name, open = afterARun(open, call)
		}
		return of(subject, goroutines, open, func(ctx context.Context, l locks, _ int) error {
			ran, err := call(ctx, l, name())
			if err == nil && ran != runs {
				return errWrongOutcome
			}
			return err
		})
	}
	return []subject{
		jobs(nameOurs, openedOurs([]string{addr}), once),
		jobs(nameSetRueidis, openedByHand(addr), setRueidis),
		jobs(nameSetGoRedis, openedBSM(addr, goroutines), setGoRedis),
	}
}

// afterARun returns an opener that first lets another client run a new job, and a function for that job's name.
func afterARun(open opener, call claim) (name func() string, _ opener) {
	var job string
	return func() string { return job }, func() (locks, error) {
		runner, err := open()
		if err != nil {
			return nil, err
		}

		job = freshName()
		_, err = call(context.Background(), runner, job)
		if err = errors.Join(err, runner.close()); err != nil {
			return nil, err
		}
		return open()
	}
}

func severalSubjects(names int, addr string) []subject {
	doAll := func(ctx context.Context, l locks, _ int) error {
		return l.(*ours).locker.DoAll(ctx, freshNames(names), noWork)
	}
	obtainMulti := func(ctx context.Context, l locks, _ int) error {
		k, err := l.(*bsm).ObtainMulti(ctx, freshNames(names), lockTTL, nil)
		if err != nil {
			return err
		}
		return k.Release(ctx)
	}
	return []subject{of(nameOurs, 1, openedOurs([]string{addr}), doAll), of(nameBSM, 1, openedBSM(addr, 1), obtainMulti)}
}

func commandSubjects(addr string) []subject {
	redlockRun := func(dir string) ([]string, error) {
		program := filepath.Join(dir, "redlock")
		if output, err := exec.Command("go", "build", "-C", "..", "-o", program, "./cmd/redlock").CombinedOutput(); err != nil {
			return nil, fmt.Errorf("building the command: %w: %s", err, output)
		}
		return []string{program, "run", "--nodes", addr, freshName(), "--", "true"}, nil
	}
	flock := func(dir string) ([]string, error) {
		return []string{nameFlock, filepath.Join(dir, "lock"), "true"}, nil
	}
	return []subject{commands(nameOurs, redlockRun), commands(nameFlock, flock)}
}

// commands runs a command line again and again. prepare returns that line, and may use a directory.
func commands(name string, prepare func(dir string) ([]string, error)) subject {
	return subject{name, func() (work, error) {
		dir, err := os.MkdirTemp("", "bench-")
		if err != nil {
			return work{}, err
		}
		remove := func() error { return os.RemoveAll(dir) }

		line, err := prepare(dir)
		if err != nil {
			return work{}, errors.Join(err, remove())
		}
		run := func(ctx context.Context, d time.Duration) (tally, error) {
			return inParallel(1, d, func(int) error { return exec.CommandContext(ctx, line[0], line[1:]...).Run() }), nil
		}
		return work{run, remove}, nil
	}}
}
