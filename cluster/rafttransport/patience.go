package rafttransport

import (
	"math"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/localraft"
)

// Leader and followers judge each other's silence by one rule: a peer counts as lost when a message is
// overdue by more than its recent delays explain, in time that this node has spent running. Load
// delays messages and timers alike, so it ends no term. Without load, a peer is lost within one
// heartbeat timeout.

const (
	// patienceTick is the step in which silence is counted. A tick that comes late still counts as one,
	// so a node that was paused or has waited for a processor does not blame its peer for that time.
	patienceTick = 50 * time.Millisecond
	minPatience  = localraft.HeartbeatTimeout - localraft.IdleHeartbeatInterval
	// A peer gets delayFactor times its longest recent delay in addition. Overload delays messages at
	// random, and a request on a new connection takes four round trips.
	delayFactor   = 8
	delayHalfLife = 10 * time.Second
	// The followers' limit adds to a failover. The leader's limit only delays its refusals.
	maxFollowerPatience = 2 * time.Second
	maxLeaderPatience   = 4 * time.Second
)

// patience measures the silence of one peer. It is safe for concurrent use.
type patience struct {
	scale       func(time.Duration) time.Duration // applies the performance multiplier
	limit       time.Duration
	onExhausted func() // may be nil

	mu        sync.Mutex
	timer     *time.Timer // of the next tick; nil unless a message is awaited
	exhausted bool
	delay     time.Duration // the longest recent delay, as of delayAt
	delayAt   time.Time
}

// noteDelay records that a message of the peer was late by d. Less than a tick is usual, and more than
// the limit was an outage. Neither says anything about the next delay.
func (p *patience) noteDelay(d time.Duration) {
	if d > p.scale(p.limit) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = max(p.recentDelay(), d-p.scale(patienceTick))
	p.delayAt = time.Now()
}

// recentDelay returns the longest recent delay. The caller holds p.mu.
func (p *patience) recentDelay() time.Duration {
	return time.Duration(float64(p.delay) / math.Exp2(float64(time.Since(p.delayAt))/float64(delayHalfLife)))
}

// await starts anew to wait for a message that is due within the given time.
func (p *patience) await(due time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopLocked()
	p.scheduleTick(due, 0)
}

// stop ends the wait.
func (p *patience) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopLocked()
}

func (p *patience) stopLocked() {
	if p.timer != nil {
		p.timer.Stop()
	}
	p.timer, p.exhausted = nil, false
}

// scheduleTick counts one more tick after a pause, for a message that is overdue by the given time.
// The caller holds p.mu.
func (p *patience) scheduleTick(pause, overdue time.Duration) {
	tick := p.scale(patienceTick)
	var timer *time.Timer
	timer = time.AfterFunc(pause+tick, func() {
		p.mu.Lock()
		if p.timer != timer {
			p.mu.Unlock()
			return
		}
		overdue += tick
		allowed := min(p.scale(minPatience)+delayFactor*p.recentDelay(), p.scale(p.limit))
		if overdue+tick/2 < allowed {
			p.scheduleTick(0, overdue)
			p.mu.Unlock()
			return
		}
		p.timer, p.exhausted = nil, true
		p.mu.Unlock()
		if p.onExhausted != nil {
			p.onExhausted()
		}
	})
	p.timer = timer
}

// isWaiting reports whether a message is awaited and may still come.
func (p *patience) isWaiting() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.timer != nil
}

// isExhausted reports whether the peer counts as lost.
func (p *patience) isExhausted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.exhausted
}
