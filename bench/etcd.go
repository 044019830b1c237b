//go:build etcd

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/redquorum/go-redlock/internal/testkit/port"
)

// startEtcd starts three members with their default settings. stop must be called, even after an error.
func startEtcd() (_ *peer, stop func() error, err error) {
	var members []*exec.Cmd
	dir, err := os.MkdirTemp("", "redlock-etcd")
	stop = func() error {
		for _, m := range members {
			_ = m.Process.Kill()
			_ = m.Wait() // It reports the kill.
		}
		return os.RemoveAll(dir)
	}
	version, errVersion := exec.Command("etcd", "--version").Output()
	if err := errors.Join(err, errVersion); err != nil {
		return nil, stop, err
	}
	var urls [6]string
	for i := range urls {
		number, err := port.Reserve("127.0.0.1")
		if err != nil {
			return nil, stop, err
		}
		urls[i] = fmt.Sprint("http://127.0.0.1:", number)
	}
	clients, peers := urls[:3], urls[3:]
	for i := range clients {
		m := exec.Command("etcd", "--name", fmt.Sprint("m", i),
			"--listen-client-urls", clients[i], "--advertise-client-urls", clients[i],
			"--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i],
			"--initial-cluster", "m0="+peers[0]+",m1="+peers[1]+",m2="+peers[2])
		m.Dir = dir
		if err := m.Start(); err != nil {
			return nil, stop, err
		}
		members = append(members, m)
	}
	name, _, _ := strings.Cut(strings.Replace(string(version), " Version:", "", 1), "\n")
	return &peer{name, func() (locks, error) { return openEtcd(clients) }}, stop, nil
}

// etcdLocks share one session, which is etcd's cheapest way to hold many locks.
type etcdLocks struct{ session *concurrency.Session }

func openEtcd(endpoints []string) (locks, error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute) // for the first election
	defer cancel()
	var session *concurrency.Session
	lease, err := client.Grant(ctx, int64(lockTTL/time.Second))
	if err == nil {
		session, err = concurrency.NewSession(client, concurrency.WithLease(lease.ID))
	}
	if err != nil {
		return nil, errors.Join(err, client.Close())
	}
	return etcdLocks{session}, nil
}

type etcdLock struct{ *concurrency.Mutex }

func (etcdLock) renew(context.Context) error         { return errors.ErrUnsupported } // the session does it
func (k etcdLock) release(ctx context.Context) error { return k.Unlock(ctx) }

func (e etcdLocks) try(ctx context.Context, name string) (held, error) {
	m := concurrency.NewMutex(e.session, name)
	return etcdLock{m}, m.TryLock(ctx)
}

func (e etcdLocks) wait(ctx context.Context, name string) (held, error) {
	m := concurrency.NewMutex(e.session, name)
	return etcdLock{m}, m.Lock(ctx)
}

func (e etcdLocks) close() error { return errors.Join(e.session.Close(), e.session.Client().Close()) }
