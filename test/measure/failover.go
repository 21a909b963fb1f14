package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// failovers holds the results of the kills of a leader.
type failovers struct {
	gaps   samples
	failed int64
}

// measureFailover ends the leader of three nodes three times in every round: after an idle period,
// under load, and as the loss of its host would.
func measureFailover(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	var busy, idle, lost failovers
	for range l.rounds {
		if err := sleep(ctx, quiesceAfter*l.duration); err != nil {
			return nil, err
		}
		if err := idle.addIdleKill(ctx, c); err != nil {
			return nil, err
		}
		r, err := l.killLeaderOf(ctx, c)
		if err != nil {
			return nil, err
		}
		busy.gaps.add(r.Failover.LongestGap)
		busy.failed += r.Errors + int64(r.Failover.ChecksFailed+r.Failover.ChecksRefused)
		if err := lost.addLostHost(ctx, c); err != nil {
			return nil, err
		}
	}
	l.busyFailovers = busy
	t := &table{
		header:  []string{"3 nodes", "median write gap", "longest", "failed requests"},
		caption: fmt.Sprintf("Each row has %d kills.", l.rounds),
	}
	t.add(busy.row("busy")...)
	t.add(idle.row("idle")...)
	t.add(lost.row("host lost")...)
	return t, nil
}

// quiesceAfter is the length of an idle period, in units of -d. By default a leader quiesces in it.
const quiesceAfter = 6

func (f *failovers) row(state string) []string {
	return []string{state, millis(f.gaps.median()), millis(slices.Max(f.gaps)), count(f.failed)}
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
	if r, _ := follower.Call(ctx, http.MethodPost, "auth/token/create", c.Root,
		map[string]string{"ttl": "1m"}); r.Status != http.StatusOK {
		f.failed++
	}
	f.gaps.add(time.Since(start).Seconds() * 1000)
	return restart(ctx, c, leader)
}

// addLostHost freezes the leader, whose connections then stay open without an answer. It times the
// writes that a follower receives, one after the other, until one succeeds.
func (f *failovers) addLostHost(ctx context.Context, c *grovetest.Cluster) error {
	leader := c.Leader(ctx)
	if leader == nil {
		return errNoLeader
	}
	follower := c.Nodes[(slices.Index(c.Nodes, leader)+1)%len(c.Nodes)]
	start := time.Now()
	if err := syscall.Kill(leader.PID(), syscall.SIGSTOP); err != nil {
		return err
	}
	for {
		r, _ := follower.Call(ctx, http.MethodPost, "auth/token/create", c.Root, map[string]string{"ttl": "1m"})
		if r.Status == http.StatusOK {
			break
		}
		if f.failed++; time.Since(start) > time.Minute {
			return errNoLeader
		}
	}
	f.gaps.add(time.Since(start).Seconds() * 1000)
	leader.Kill()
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
func (l *lab) killUnderLoad(
	ctx context.Context, t target, address string, pid int, length time.Duration,
) (result, error) {
	t.addresses = slices.DeleteFunc(slices.Clone(t.addresses), func(a string) bool { return a == address })
	return l.bench(ctx, t, "failover", "-clients=8", "-rate=400", "-kill-after=500ms", "-kill-pid="+strconv.Itoa(pid),
		"-duration="+length.String())
}
