package localraft

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Raft's timeouts for a LAN. A dead leader is detected after one to two heartbeat timeouts, and
// replaced within about one more election timeout.
const (
	HeartbeatTimeout   = 400 * time.Millisecond
	ElectionTimeout    = 400 * time.Millisecond
	LeaderLeaseTimeout = 400 * time.Millisecond // only satisfies the library's validation; see setLease
	CommitTimeout      = 200 * time.Millisecond // can be long: rafttransport sends commit indexes
)

// IdleHeartbeatInterval is the time between two heartbeats of an idle leader.
const IdleHeartbeatInterval = HeartbeatTimeout / 2

// Scale applies the performance multiplier to a timeout.
func (h *Handle) Scale(d time.Duration) time.Duration {
	return time.Duration(float64(d) * h.cfg.Multiplier)
}

const (
	// SlowHeartbeatTimeout is the longest heartbeat timeout after a slow election. It gives the winner
	// time to reach its voters.
	SlowHeartbeatTimeout = 4 * HeartbeatTimeout
	// maxElectionTimeout covers the votes of two disks that only just meet raftlog.WriteDeadline.
	maxElectionTimeout = 40 * time.Second
)

// timeouts holds the reasons for which Raft's timeouts are longer than usual.
type timeouts struct {
	mu        sync.Mutex
	suspended bool
	grown     time.Duration // the election timeout after a slow vote, or 0
	expiry    *time.Timer   // resets grown to 0
}

// SuspendElections raises Raft's timeouts by a minute, or restores them.
func (h *Handle) SuspendElections(suspend bool) {
	h.timeouts.mu.Lock()
	defer h.timeouts.mu.Unlock()
	h.timeouts.suspended = suspend
	h.reloadTimeouts(0)
}

// GrowTimeouts raises the election timeout to d, at most to maxElectionTimeout. It does nothing
// while a leader is known. The usual timeouts apply again when three of the raised timeouts have
// passed without a further slow vote.
func (h *Handle) GrowTimeouts(d time.Duration) {
	t := &h.timeouts
	t.mu.Lock()
	defer t.mu.Unlock()
	r := h.Get()
	if r == nil || d <= h.Scale(ElectionTimeout) {
		return
	}
	if leader, _ := r.LeaderWithID(); leader != "" {
		return
	}
	t.grown = max(t.grown, min(d, maxElectionTimeout))
	h.restartTimers()
	if t.expiry != nil {
		t.expiry.Stop()
	}
	t.expiry = time.AfterFunc(3*t.grown, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.grown = 0
		h.reloadTimeouts(0)
	})
}

// TriggerHeartbeats makes a leader send its next heartbeats without a pause. It also restores the
// usual timeouts, from which the library derives the pace of heartbeats.
func (h *Handle) TriggerHeartbeats() {
	h.timeouts.mu.Lock()
	defer h.timeouts.mu.Unlock()
	h.timeouts.suspended = false
	h.timeouts.grown = 0
	h.restartTimers()
}

// restartTimers applies the timeouts to Raft's running timers. The library does that only when its
// heartbeat timeout decreases, so the timeouts are first raised by a nanosecond. The caller holds
// h.timeouts.mu.
func (h *Handle) restartTimers() {
	h.reloadTimeouts(time.Nanosecond)
	h.reloadTimeouts(0)
}

// reloadTimeouts passes the timeouts to Raft. The caller holds h.timeouts.mu.
func (h *Handle) reloadTimeouts(extra time.Duration) {
	r := h.Get()
	if r == nil {
		return
	}
	if h.timeouts.suspended {
		extra += time.Minute
	}
	c := r.ReloadableConfig()
	grownHeartbeat := min(h.timeouts.grown, h.Scale(SlowHeartbeatTimeout))
	c.HeartbeatTimeout = max(h.Scale(HeartbeatTimeout), grownHeartbeat) + extra
	c.ElectionTimeout = max(h.Scale(ElectionTimeout), h.timeouts.grown) + extra
	// The library validates the lease too. It checks an endless lease so rarely that the gap does not matter.
	setLease(r, h.Scale(LeaderLeaseTimeout))
	r.ReloadConfig(c) // cannot fail: Raft has accepted the shorter timeouts at its start
	setLease(r, endlessLease)
}

// Campaigning reports whether this node is a candidate.
func (h *Handle) Campaigning() bool {
	r := h.Get()
	return r != nil && r.State() == raft.Candidate
}
