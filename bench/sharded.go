package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	goredis "github.com/redis/go-redis/v9"

	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// These are the keys of the rows that need the Redis Clusters.
const (
	keyClusterPairs = "cluster-64"
	keyClusterCost  = "cluster-cost"
)

// shardCounts are the sizes of the Redis Clusters.
var shardCounts = []int{3, 6}

func startSharded(lab *servers.Lab) (map[int][]string, error) {
	masters := make(map[int][]string)
	for _, shards := range shardCounts {
		c, err := lab.Cluster(shards, 0, "loglevel warning")
		if err != nil {
			return nil, err
		}
		masters[shards] = c.Addrs()
	}
	return masters, nil
}

func openedOursSharded(masters []string) opener {
	return func() (locks, error) { return openOurs(masters[:1]) }
}

func openedGoRedisSharded(masters []string, goroutines int) opener {
	return func() (locks, error) {
		c := goredis.NewClusterClient(&goredis.ClusterOptions{
			Addrs: masters, PoolSize: goroutines, DialTimeout: nodeTimeout, ReadTimeout: nodeTimeout, WriteTimeout: nodeTimeout,
		})
		return redsyncOn(c), nil
	}
}

// shardedCosts compares what the servers of the largest cluster count for a lock.
func shardedCosts(ctx context.Context, sharded map[int][]string) (figures []figure, _ error) {
	shards := slices.Max(shardCounts)
	masters := sharded[shards]
	for _, cost := range []struct {
		title, counter, note string
		perPair              float64
	}{
		{"round trips per operation", "total_writes_processed", "the servers' writes to a single caller", 2},
		{"commands per lock", "total_commands_processed", "on all shards, including those within scripts", 1},
	} {
		a, ourErr := countPerPair(ctx, openedOursSharded(masters), masters, cost.counter)
		b, theirErr := countPerPair(ctx, openedGoRedisSharded(masters, 1), masters, cost.counter)
		if err := errors.Join(ourErr, theirErr); err != nil {
			return nil, err
		}
		figures = append(figures, figure{
			title: fmt.Sprintf("%s, Redis Cluster of %d shards", cost.title, shards),
			ours:  fmt.Sprintf("%.1f", a/cost.perPair), theirs: fmt.Sprintf("%.1f", b/cost.perPair), ratio: ratio(b / a), note: cost.note,
		})
	}
	return figures, nil
}

// countPerPair returns by how much a pair raises a counter of INFO, on all servers together.
func countPerPair(ctx context.Context, open opener, addrs []string, counter string) (_ float64, err error) {
	const count = 500
	l, err := open()
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	var totals [2]int // the first round connects and loads the scripts
	for round := range totals {
		for range count {
			if err := pair(ctx, l, freshName()); err != nil {
				return 0, err
			}
		}
		for _, addr := range addrs {
			text, err := readInfo(addr, "stats")
			if err != nil {
				return 0, err
			}
			n, err := strconv.Atoi(info.Parse(text)[counter])
			if err != nil {
				return 0, fmt.Errorf("%s of %s: %w", counter, addr, err)
			}
			totals[round] += n
		}
	}
	return float64(totals[1]-totals[0]-len(addrs)) / count, nil // without the first round's INFO
}
