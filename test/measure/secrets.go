package main

import (
	"context"
	"fmt"
	"strconv"

	"github.com/tokengrove/grove/test/grovetest"
)

const secretsMount = "kv"

// measureSecrets compares KV on two clusters of three nodes: with a thousand secrets and with many.
func measureSecrets(ctx context.Context, l *lab) (*table, error) {
	baseline, err := l.startBaseline(ctx)
	if err != nil {
		return nil, err
	}
	targets := []target{baseline}
	var resident int64
	for _, size := range []int{1000, l.size} {
		c, err := l.startCluster(ctx, l.grove, 3)
		if err != nil {
			return nil, err
		}
		flags := []string{"-kv-mount=" + secretsMount, "-secrets=" + strconv.Itoa(size)}
		if resident, err = l.fillSecrets(ctx, c, flags); err != nil {
			return nil, err
		}
		if err := l.awaitRest(ctx, c); err != nil {
			return nil, err
		}
		t := targetOf(c)
		t.flags = flags
		targets = append(targets, t)
	}
	t := &table{header: []string{
		"3 nodes, 32 clients", "baseline, requests a second", "1,000 secrets", count(l.size) + " secrets",
		"many to few",
	}}
	for _, workload := range []string{"kv-read", "kv-write"} {
		r, err := l.alternate(ctx, load{workload, 32}, targets)
		if err != nil {
			return nil, err
		}
		t.add(workload, count(r[0].rate.median()), ratio(r[1].rate, r[0].rate), ratio(r[2].rate, r[0].rate),
			ratio(r[2].rate, r[1].rate))
	}
	t.caption = fmt.Sprintf("%s A secret has 200 bytes. Writing %s of them adds %s B each to the resident "+
		"memory of a node.",
		l.roundsCaption(), count(l.size), count(resident/int64(l.size)))
	return t, nil
}

// fillSecrets fills a new mount, and returns the growth of the resident memory of one node.
func (l *lab) fillSecrets(ctx context.Context, c *grovetest.Cluster, flags []string) (int64, error) {
	if _, err := output(l.client(ctx, targetOf(c), "secrets", "enable", "-path="+secretsMount, "kv-v2")); err != nil {
		return 0, err
	}
	before, err := residentBytes(c.Nodes[0].PID())
	if err != nil {
		return 0, err
	}
	if _, err := l.bench(ctx, targetOf(c), "kv-fill", append([]string{"-clients=256"}, flags...)...); err != nil {
		return 0, err
	}
	after, err := residentBytes(c.Nodes[0].PID())
	return after - before, err
}
