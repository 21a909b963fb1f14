package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// measureFailover kills the leader of three nodes once in every round.
func measureFailover(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	var gaps samples
	var failed int64
	for range l.rounds {
		r, err := l.killLeaderOf(ctx, c)
		if err != nil {
			return nil, err
		}
		gaps.add(r.Failover.LongestGap)
		failed += r.Errors
	}
	t := &table{header: []string{"median write gap", "longest", "failed requests"}, caption: fmt.Sprintf("The leader was killed %d times.", l.rounds)}
	t.add(millis(gaps.median()), millis(slices.Max(gaps)), count(failed))
	return t, nil
}

// killLeaderOf kills the leader under load, and starts it again afterwards.
func (l *lab) killLeaderOf(ctx context.Context, c *grovetest.Cluster) (result, error) {
	leader := c.Leader(ctx)
	if leader == nil {
		return result{}, errors.New("the cluster has no leader")
	}
	r, err := l.killUnderLoad(ctx, targetOf(c), leader.URL, leader.PID(), 4*time.Second)
	if err != nil {
		return r, err
	}
	leader.Kill() // waits for the process
	if err := leader.Start(); err != nil {
		return r, err
	}
	return r, c.AwaitVoters(ctx, len(c.Nodes))
}

// killUnderLoad kills a process while eight clients create tokens at the other addresses. The
// workload fails if an acknowledged token is lost.
func (l *lab) killUnderLoad(ctx context.Context, t target, address string, pid int, length time.Duration) (result, error) {
	t.addresses = slices.DeleteFunc(slices.Clone(t.addresses), func(a string) bool { return a == address })
	return l.bench(ctx, t, "failover", "-clients=8", "-rate=400", "-kill-after=500ms", "-kill-pid="+strconv.Itoa(pid), "-duration="+length.String())
}
