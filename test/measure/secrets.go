package main

import (
	"context"
	"fmt"
	"strconv"

	"github.com/tokengrove/grove/test/grovetest"
)

// measureSecrets measures KV on three nodes, first with a thousand secrets and then with many.
func measureSecrets(ctx context.Context, l *lab) (*table, error) {
	baseline, err := l.startBaseline(ctx)
	if err != nil {
		return nil, err
	}
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	t := &table{header: []string{"3 nodes, 32 clients", "baseline, requests a second", "ratio to the baseline", "requests a second"}}
	var resident int64
	for i, size := range []int{1000, l.size} {
		mount := fmt.Sprint("kv", i)
		flags := []string{"-kv-mount=" + mount, "-secrets=" + strconv.Itoa(size)}
		if resident, err = l.fillSecrets(ctx, c, mount, flags); err != nil {
			return nil, err
		}
		if err := l.awaitRest(ctx, c); err != nil {
			return nil, err
		}
		for _, workload := range []string{"kv-read", "kv-write"} {
			r, err := l.alternate(ctx, load{workload, 32}, []target{baseline, targetOf(c)}, flags...)
			if err != nil {
				return nil, err
			}
			t.add(fmt.Sprintf("%s, %s secrets", workload, count(size)), count(r[0].rate.median()), ratio(r[1].rate, r[0].rate), count(r[1].rate.median()))
		}
	}
	t.caption = fmt.Sprintf("%s A secret has 200 bytes. Writing %s of them adds %s B each to the resident memory of a node.",
		l.roundsCaption(), count(l.size), count(resident/int64(l.size)))
	return t, nil
}

// fillSecrets fills a new mount, and returns the growth of the resident memory of one node.
func (l *lab) fillSecrets(ctx context.Context, c *grovetest.Cluster, mount string, flags []string) (int64, error) {
	if _, err := output(l.client(ctx, target{addresses: []string{c.Nodes[0].URL}, token: c.Root}, "secrets", "enable", "-path="+mount, "kv-v2")); err != nil {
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
