package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"
)

// The times from the start of the fault to the kill, and from there to the end of the load, in units of -d.
const beforeKill, afterKill = 12, 18

// measureSlowFailover kills the leaders of clusters with slow disks or links.
func measureSlowFailover(ctx context.Context, l *lab) (*table, error) {
	rows := l.selectTrials([]trial{
		{Product: groveProduct, Kill: true, Victim: aFollower, Fault: "sync-500ms"},
		{Product: groveProduct, Kill: true, Victim: allNodes, Fault: "sync-500ms"},
		{Product: groveProduct, Kill: true, Victim: allNodes, Fault: "round-trip"},
	})
	results, err := l.runTrials(ctx, slices.Repeat(rows, l.rounds))
	if err != nil {
		return nil, err
	}
	t := &table{
		header: []string{"slow nodes", "fault", "median time until the cluster serves", "longest", "failed requests"},
		caption: fmt.Sprintf("Each row has %d kills. Up to %d clusters ran side by side.",
			l.rounds, min(l.parallel, len(results))),
	}
	for i, row := range rows {
		var f failovers
		for round := range l.rounds {
			r := results[round*len(rows)+i]
			if r == nil {
				return nil, fmt.Errorf("%s: %s", row.name(), notMeasured)
			}
			after, ok := r.Direct.servedAfter()
			if !ok {
				return nil, fmt.Errorf("%s: the cluster does not serve %v after the kill", row.name(), afterKill*l.duration)
			}
			f.gaps.add(after.Seconds() * 1000)
			f.failed += int64(r.Direct.failures())
		}
		t.add(append([]string{string(row.Victim)}, f.row(faults[row.Fault].title)...)...)
	}
	return t, nil
}

// playSlowFailover returns the requests at the two nodes that survive.
func playSlowFailover(ctx context.Context, t trial, c *trialCluster) (r trialResult, err error) {
	leader, err := c.awaitLeader(ctx)
	if err != nil {
		return r, err
	}
	load := startPacedLoad(ctx, t.Product.interval(), c.send, allNodes.nodes(leader)...)
	var checks []func() error
	for _, node := range t.Victim.nodes(leader) {
		check, err := faults[t.Fault].inject(ctx, c, node)
		if err != nil {
			return r, err
		}
		checks = append(checks, check)
	}
	sleep(ctx, beforeKill*t.Unit)
	for _, check := range checks {
		if err := check(); err != nil {
			return r, err
		}
	}
	if leader, err = c.awaitLeader(ctx); err != nil { // the start of the fault can cause an election
		return r, err
	}
	err = syscall.Kill(c.pids[leader], syscall.SIGKILL)
	killed := time.Now()
	err = errors.Join(err, sleep(ctx, afterKill*t.Unit))
	r.Direct = load.finish(killed).where(func(r *timedRequest) bool { return r.Node != leader })
	return r, err
}
