package main

import (
	"context"
	"fmt"
)

// measureRequests compares one node and three with the baseline.
func measureRequests(ctx context.Context, l *lab) (*table, error) {
	baseline, err := l.startBaseline(ctx)
	if err != nil {
		return nil, err
	}
	targets := []target{baseline}
	for _, nodes := range []int{1, 3} {
		c, err := l.startCluster(ctx, l.grove, nodes)
		if err != nil {
			return nil, err
		}
		targets = append(targets, targetOf(c))
	}
	t := &table{header: []string{"workload", "clients", "baseline, requests a second", "1 node", "3 nodes"}, caption: l.roundsCaption()}
	for _, ld := range []load{
		{"lookup", 32}, {"gateway", 32}, {"create", 32}, {"use", 32}, {"renew", 32}, {"revoke", 32},
		{"create", 1}, {"create", 256},
	} {
		r, err := l.alternate(ctx, ld, targets)
		if err != nil {
			return nil, err
		}
		row := []string{ld.workload, count(ld.clients), count(r[0].rate.median())}
		for _, grove := range r[1:] {
			row = append(row, fmt.Sprintf("%s, p99 %s", ratio(grove.rate, r[0].rate), millis(grove.p99.median())))
		}
		t.add(row...)
	}
	return t, nil
}

// measurePrevious compares two builds of Grove, to find out whether a change has cost throughput.
func measurePrevious(ctx context.Context, l *lab) (*table, error) {
	if l.previous == "" {
		return nil, errNoBinary
	}
	var targets []target
	for _, binary := range []string{l.previous, l.grove} {
		c, err := l.startCluster(ctx, binary, 3)
		if err != nil {
			return nil, err
		}
		targets = append(targets, targetOf(c))
	}
	t := &table{header: []string{"3 nodes, 32 clients", "previous build", "this build", "ratio"}, caption: l.roundsCaption()}
	for _, workload := range []string{"lookup", "create", "use"} {
		r, err := l.alternate(ctx, load{workload, 32}, targets)
		if err != nil {
			return nil, err
		}
		t.add(workload, count(r[0].rate.median()), count(r[1].rate.median()), ratio(r[1].rate, r[0].rate))
	}
	return t, nil
}
