package main

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/grovetest"
)

// The commands that stand for a check, a charge and a creation.
var (
	redisGet  = []string{"get", "t:__rand_int__"}
	redisDecr = []string{"decr", "u:__rand_int__"}
	redisSet  = []string{"set", "t:__rand_int__", strings.Repeat("x", 200), "ex", "3600"}
)

var errNoRedis = errors.New("SKIPPED: the columns of Redis need redis-server, redis-benchmark and redis-cli in PATH")

// redis is a primary with two replicas. Each syncs its log on every write, and the primary answers without
// waiting for the replicas.
type redis struct{ port string }

// startRedis returns when the replicas follow and the keys of redisGet exist.
func (l *lab) startRedis(ctx context.Context) (*redis, error) {
	for _, name := range []string{"redis-server", "redis-benchmark", "redis-cli"} {
		if _, err := exec.LookPath(name); err != nil {
			return nil, errNoRedis
		}
	}
	first, err := freeport.Get(3)
	if err != nil {
		return nil, err
	}
	r := &redis{strconv.Itoa(first)}
	for i := range 3 {
		dir, err := os.MkdirTemp(l.dir, "redis")
		if err != nil {
			return nil, err
		}
		args := []string{
			"--bind", "127.0.0.1", "--port", strconv.Itoa(first + i), "--dir", dir, "--appendonly", "yes",
			"--appendfsync", "always", "--save", "", "--repl-diskless-sync-delay", "0",
		}
		if i > 0 {
			args = append(args, "--replicaof", "127.0.0.1", r.port)
		}
		if _, err := l.startProcess("redis-server", args...); err != nil {
			return nil, err
		}
	}
	if err := grovetest.Await(ctx, "Redis has two replicas", func() bool {
		info, _ := exec.CommandContext(ctx, "redis-cli", "-h", "127.0.0.1", "-p", r.port, "info", "replication").Output()
		return bytes.Count(info, []byte("state=online")) == 2
	}); err != nil {
		return nil, err
	}
	return r, r.bench(ctx, redisLoad{redisSet, 1, 100}, 20*combinedKeys, new(throughput))
}

// redisLoad is a command on a number of connections, each with depth commands under way.
type redisLoad struct {
	command            []string
	connections, depth int
}

// round adds one round to result. redis-benchmark takes no duration, so the number of commands follows
// from the earlier rounds, or from a short trial.
func (r *redis) round(ctx context.Context, ld redisLoad, seconds float64, result *throughput) error {
	known, trial := *result, 200*ld.connections*ld.depth
	if len(known.rate) == 0 {
		if err := r.bench(ctx, ld, trial, &known); err != nil {
			return err
		}
	}
	// redis-benchmark reports an infinite rate for a run that is shorter than the tick of its clock.
	return r.bench(ctx, ld, max(trial, int(known.rate.median()*seconds)), result)
}

func (r *redis) bench(ctx context.Context, ld redisLoad, commands int, result *throughput) error {
	out, err := output(exec.CommandContext(ctx, "redis-benchmark", append([]string{
		"-h", "127.0.0.1", "-p", r.port, "-c", strconv.Itoa(ld.connections), "-P", strconv.Itoa(ld.depth),
		"-n", strconv.Itoa(commands), "-r", strconv.Itoa(combinedKeys), "--csv",
	}, ld.command...)...))
	if err != nil {
		return err
	}
	rows, err := csv.NewReader(bytes.NewReader(out)).ReadAll()
	if err != nil || len(rows) != 2 || !slices.Contains(rows[0], "p99_latency_ms") {
		return fmt.Errorf("redis-benchmark has printed %q: want the CSV of Redis 6.2 or later", out)
	}
	rate, rateErr := strconv.ParseFloat(rows[1][1], 64)
	p99, p99Err := strconv.ParseFloat(rows[1][slices.Index(rows[0], "p99_latency_ms")], 64)
	result.rate.add(rate)
	result.p99.add(p99)
	return errors.Join(rateErr, p99Err)
}
