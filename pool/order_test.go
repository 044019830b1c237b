package pool_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
)

// tape records what is written to a node, on one connection after the other.
type tape struct {
	net.Conn
	mu    *sync.Mutex
	bytes *bytes.Buffer
}

func (c tape) Write(p []byte) (int, error) {
	c.mu.Lock()
	c.bytes.Write(p)
	c.mu.Unlock()
	return c.Conn.Write(p)
}

// Package lease relies on this order, also while connections break, the node loses
// its scripts, and gets more calls than it can answer in time.
func TestCallsGoOutInOrderButAcquisitionsCanBeOvertaken(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var mu sync.Mutex // guards rng and tapes
				rng := rand.New(rand.NewPCG(seed, 0))
				var tapes []*bytes.Buffer
				f := serve(t, &fake{handle: func(_ int, conn net.Conn, args []string) string {
					time.Sleep(time.Millisecond)
					mu.Lock()
					defer mu.Unlock()
					switch {
					case rng.IntN(100) == 0:
						_ = conn.Close()
					case args[0] == "EVALSHA" && rng.IntN(20) == 0:
						return "-NOSCRIPT No matching script.\r\n"
					}
					return ":1\r\n"
				}})
				r := newRig(t, "fake:6379", withDialer(func(ctx context.Context, network, address string) (net.Conn, error) {
					conn, err := f.dial(ctx, network, address)
					if err != nil {
						return nil, err
					}
					mu.Lock()
					defer mu.Unlock()
					tapes = append(tapes, &bytes.Buffer{})
					return tape{conn, &mu, tapes[len(tapes)-1]}, nil
				}))
				b := &lateBox{box: newBox()}
				const calls = 4000
				acquires := make([]bool, calls+1)
				for id := 1; id <= calls; id++ {
					mu.Lock()
					kind, pause := rng.IntN(4), rng.IntN(50) == 0
					mu.Unlock()
					token := strconv.Itoa(id)
					call := acquire("key", token)
					switch kind {
					case 0:
						call = scripts.Renew([]string{"key"}, token, ttl, scripts.Fencing{})
					case 1:
						call = scripts.Release([]string{"key"}, token, 0)
					default:
						acquires[id] = true
					}
					require.Equal(t, id, r.send(b, call))
					if pause {
						time.Sleep(20 * time.Millisecond)
					}
				}
				time.Sleep(time.Minute)
				require.NoError(t, r.Close())

				newest, overtaken, sent := 0, 0, map[int]bool{}
				for _, tape := range tapes {
					for commands := bufio.NewReader(tape); ; {
						args, err := readCommand(commands)
						if err != nil {
							break
						}
						if args[0] != "EVALSHA" {
							continue // not sent for the first time
						}
						id, err := strconv.Atoi(args[4])
						require.NoError(t, err)
						again := sent[id]
						sent[id] = true
						switch {
						case again:
							require.False(t, acquires[id], "acquisition %d was sent twice", id)
						case id > newest:
							newest = id
						case acquires[id]:
							overtaken++
						default:
							t.Fatalf("call %d is no acquisition, and was sent after %d", id, newest)
						}
					}
				}
				assert.Positive(t, overtaken)
				assert.Greater(t, len(tapes), 1)
				t.Logf("%d calls sent on %d connections, %d overtaken", len(sent), len(tapes), overtaken)
			})
		})
	}
}
