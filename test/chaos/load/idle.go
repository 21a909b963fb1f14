package load

import (
	"context"
	"regexp"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	// quietTime is the time without log entries after which a cluster has quiesced: the five seconds
	// that a leader waits, and one of its slow heartbeats.
	quietTime = 6 * time.Second
	// maxIdleTime limits the wait for quietTime. The leader appends entries of its own, for example
	// when tokens expire.
	maxIdleTime = 25 * time.Second
)

var commitIndexMetric = regexp.MustCompile(`(?m)^grove_raft_commit_index (\S+)$`)

// Idle stops all clients, and waits until the cluster has quiesced. resume records the idle phase
// and lets the clients go on.
func (l *Load) Idle(ctx context.Context) (resume func()) {
	l.gate.Lock()
	l.idle.Store(true)
	for _, outage := range l.services.s3Outages() {
		outage.Store(false) // the leader would repeat a failed backup before it quiesces
	}
	phase := history.IdlePhase{From: l.cfg.Clock.Now()}
	phase.Quiesced = l.awaitQuietLog(ctx)
	return func() {
		phase.To = l.cfg.Clock.Now()
		l.cfg.Writer.IdlePhase(phase)
		l.idle.Store(false)
		l.gate.Unlock()
	}
}

// awaitQuietLog reports whether the commit index has stood still for quietTime. It reads the index
// from a node's metrics, which does not wake the leader.
func (l *Load) awaitQuietLog(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, maxIdleTime)
	defer cancel()
	metrics := request{method: "GET", path: "sys/metrics?format=prometheus", token: l.cfg.Root}
	last, since := "", time.Now()
	for ; ctx.Err() == nil; task.Sleep(ctx, 250*time.Millisecond) {
		index := string(commitIndexMetric.Find(l.transport.send(ctx, 0, metrics).raw))
		if index == "" || index != last {
			last, since = index, time.Now()
		}
		if time.Since(since) >= quietTime {
			return true
		}
	}
	return false
}

// awaitActivity returns when no idle phase is in progress.
func (l *Load) awaitActivity() {
	l.gate.RLock()
	defer l.gate.RUnlock()
}
