package main

import (
	"context"
	"fmt"
	"time"
)

const (
	agingPace   = time.Millisecond
	agingSettle = 75 * time.Second // the credentials of the fast load expire, and those of the steady one accumulate
	agingLength = 120              // of the comparison, in units of -d
)

// measureAging gives one cluster the requests of a soak at full speed, and then compares it with a new one.
// Their bursts alternate, so a change of the machine's speed affects both alike, unlike two quarters of a soak.
func measureAging(ctx context.Context, l *lab) (*table, error) {
	used, err := l.startSoakCluster(ctx)
	if err != nil {
		return nil, err
	}
	requests := soakClients * int(l.soak/soakPace)
	if err := used.age(ctx, requests); err != nil {
		return nil, err
	}
	fresh, err := l.startSoakCluster(ctx)
	if err != nil {
		return nil, err
	}
	var ofUsed, ofFresh soakOutcomes
	defer used.startLoad(ctx, soakPace, &ofUsed)()
	if err := sleep(ctx, soakPace/2); err != nil {
		return nil, err
	}
	defer fresh.startLoad(ctx, soakPace, &ofFresh)()

	var young, old soakSample
	for _, period := range []time.Duration{agingSettle, agingLength * l.duration} { // the last one counts
		if err := sleep(ctx, period); err != nil {
			return nil, err
		}
		young.latencies, young.errors = ofFresh.drain()
		old.latencies, old.errors = ofUsed.drain()
		if failed := young.errors + old.errors; failed > 0 {
			return nil, fmt.Errorf("%d jobs have failed", failed)
		}
	}
	t := &table{
		header: []string{"percentile", "new cluster", "after " + count(requests) + " requests", "ratio"},
		caption: fmt.Sprintf("Each cluster served about %s requests in the same %v.",
			count(len(old.latencies)), agingLength*l.duration),
	}
	for _, percentile := range []int{50, 90, 99} {
		a, b := soakHistory{young}.latency(percentile), soakHistory{old}.latency(percentile)
		t.add(count(percentile), millis(a), millis(b), fmt.Sprintf("%.2f", b/a))
	}
	return t, nil
}

// age sends at least that many requests, as fast as the cluster answers.
func (c *soakCluster) age(ctx context.Context, requests int) error {
	var outcomes soakOutcomes
	defer c.startLoad(ctx, agingPace, &outcomes)()
	for requests > 0 {
		if err := sleep(ctx, time.Second); err != nil {
			return err
		}
		latencies, failed := outcomes.drain()
		if failed > 0 {
			return fmt.Errorf("%d jobs have failed at full speed", failed)
		}
		requests -= len(latencies)
		if err := c.rotateAuditFile(); err != nil {
			return err
		}
	}
	return nil
}
