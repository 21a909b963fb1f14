package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// measureIdle measures the processor time of three nodes without requests.
func measureIdle(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	period := 10 * l.duration
	if _, err := shareOfCore(ctx, c, period); err != nil { // the leader quiesces meanwhile
		return nil, err
	}
	shares, err := l.sharesOfCore(ctx, c, period)
	if err != nil {
		return nil, err
	}
	t := &table{
		header:  []string{"three idle nodes together"},
		caption: fmt.Sprintf("The figure is the median of %d periods of %v.", l.rounds, period),
	}
	t.add(percentOfCore(shares))
	return t, nil
}

// percentOfCore formats the median of shares with their range.
func percentOfCore(shares samples) string {
	return fmt.Sprintf("%.2f %% of a core (%.2f–%.2f)", 100*shares.median(), 100*slices.Min(shares), 100*slices.Max(shares))
}

// sharesOfCore measures one period for each round.
func (l *lab) sharesOfCore(ctx context.Context, c *grovetest.Cluster, period time.Duration) (samples, error) {
	var shares samples
	for range l.rounds {
		share, err := shareOfCore(ctx, c, period)
		if err != nil {
			return nil, err
		}
		shares.add(share)
	}
	return shares, nil
}

// shareOfCore returns the part of one core that the nodes use during the next period.
func shareOfCore(ctx context.Context, c *grovetest.Cluster, period time.Duration) (float64, error) {
	before, err := clusterCPUTime(c)
	if err != nil {
		return 0, err
	}
	if err := sleep(ctx, period); err != nil {
		return 0, err
	}
	after, err := clusterCPUTime(c)
	return float64(after-before) / float64(period), err
}

func clusterCPUTime(c *grovetest.Cluster) (sum time.Duration, err error) {
	for _, n := range c.Nodes {
		used, err := cpuTime(n.PID())
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

// awaitRest waits until the nodes have finished the work that a fill has left, such as a snapshot.
func (l *lab) awaitRest(ctx context.Context, c *grovetest.Cluster) error {
	return grovetest.Await(ctx, "the nodes are at rest", func() bool {
		share, err := shareOfCore(ctx, c, 2*l.duration)
		return err == nil && share < 0.2
	})
}
