package localraft

import "time"

// Raft's timeouts for a LAN. A dead leader is detected after one to two heartbeat timeouts, and
// replaced within about one more election timeout.
const (
	HeartbeatTimeout   = 400 * time.Millisecond
	ElectionTimeout    = 400 * time.Millisecond
	LeaderLeaseTimeout = 400 * time.Millisecond
	CommitTimeout      = 200 * time.Millisecond // can be long: rafttransport sends commit indexes
)

// IdleHeartbeatInterval is the time between two heartbeats of an idle leader. A heartbeat may be
// 200 ms late before the leader's lease ends. The lease is a multiple of the interval, so Raft's check
// of the lease shares the wake-up of a heartbeat.
const IdleHeartbeatInterval = LeaderLeaseTimeout / 2

// Scale applies the performance multiplier to a timeout.
func (h *Handle) Scale(d time.Duration) time.Duration {
	return time.Duration(float64(d) * h.cfg.Multiplier)
}

// SuspendElections raises Raft's timeouts by a minute, or restores them.
func (h *Handle) SuspendElections(suspend bool) {
	if suspend {
		h.extendTimeouts(time.Minute)
	} else {
		h.extendTimeouts(0)
	}
}

func (h *Handle) extendTimeouts(extra time.Duration) {
	r := h.Get()
	if r == nil {
		return
	}
	c := r.ReloadableConfig()
	c.HeartbeatTimeout, c.ElectionTimeout = h.Scale(HeartbeatTimeout)+extra, h.Scale(ElectionTimeout)+extra
	r.ReloadConfig(c) // cannot fail: Raft has accepted the shorter timeouts at its start
}
