package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// failovers holds the results of the kills of one build's leader.
type failovers struct {
	gaps   samples
	failed int64
}

// measureFailover kills the leader of three nodes twice in every round: under load, and after an
// idle period. With -previous, both builds take turns.
func measureFailover(ctx context.Context, l *lab) (*table, error) {
	builds, err := l.startBuilds(ctx)
	if err != nil {
		return nil, err
	}
	busy, idle := make([]failovers, len(builds)), make([]failovers, len(builds))
	for range l.rounds {
		if err := sleep(ctx, quiesceAfter*l.duration); err != nil {
			return nil, err
		}
		for i, b := range builds {
			if err := idle[i].addIdleKill(ctx, b.cluster); err != nil {
				return nil, err
			}
		}
		for i, b := range builds {
			r, err := l.killLeaderOf(ctx, b.cluster)
			if err != nil {
				return nil, err
			}
			busy[i].gaps.add(r.Failover.LongestGap)
			busy[i].failed += r.Errors + int64(r.Failover.ChecksFailed+r.Failover.ChecksRefused)
		}
	}
	t := &table{
		header:  []string{"3 nodes", "cluster", "median write gap", "longest", "failed requests"},
		caption: fmt.Sprintf("Each row has %d kills.", l.rounds),
	}
	for i, b := range builds {
		t.add(busy[i].row(b.name, "busy")...)
		t.add(idle[i].row(b.name, "idle")...)
	}
	return t, nil
}

// quiesceAfter is the length of an idle period, in units of -d. By default a leader quiesces in it.
const quiesceAfter = 6

func (f *failovers) row(build, state string) []string {
	return []string{build, state, millis(f.gaps.median()), millis(slices.Max(f.gaps)), count(f.failed)}
}

// addIdleKill kills the leader, and times a write that a follower receives right afterwards.
func (f *failovers) addIdleKill(ctx context.Context, c *grovetest.Cluster) error {
	leader := c.Leader(ctx)
	if leader == nil {
		return errNoLeader
	}
	follower := c.Nodes[(slices.Index(c.Nodes, leader)+1+len(f.gaps)%2)%len(c.Nodes)]
	start := time.Now()
	leader.Kill()
	if r, _ := follower.Call(ctx, http.MethodPost, "auth/token/create", c.Root, map[string]string{"ttl": "1m"}); r.Status != http.StatusOK {
		f.failed++
	}
	f.gaps.add(time.Since(start).Seconds() * 1000)
	return restart(ctx, c, leader)
}

var errNoLeader = errors.New("the cluster has no leader")

// killLeaderOf kills the leader under load, and starts it again afterwards.
func (l *lab) killLeaderOf(ctx context.Context, c *grovetest.Cluster) (result, error) {
	leader := c.Leader(ctx)
	if leader == nil {
		return result{}, errNoLeader
	}
	r, err := l.killUnderLoad(ctx, targetOf(c), leader.URL, leader.PID(), 3*time.Second)
	if err != nil {
		return r, err
	}
	return r, restart(ctx, c, leader)
}

// killUnderLoad kills a process while eight clients create tokens at the other addresses. The
// workload fails if an acknowledged token is lost.
func (l *lab) killUnderLoad(ctx context.Context, t target, address string, pid int, length time.Duration) (result, error) {
	t.addresses = slices.DeleteFunc(slices.Clone(t.addresses), func(a string) bool { return a == address })
	return l.bench(ctx, t, "failover", "-clients=8", "-rate=400", "-kill-after=500ms", "-kill-pid="+strconv.Itoa(pid), "-duration="+length.String())
}
