package rafttransport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/task"
)

const (
	// idleAfter is the time without new entries and failed requests after which a leader is idle.
	idleAfter = 2 * time.Second
	// idleAppendInterval is how often an idle leader repeats an empty append to a follower.
	idleAppendInterval = 10 * time.Second
	// maxIdleWait limits how long the replication to a follower pauses.
	maxIdleWait = 2 * time.Second
)

// idlePacer reduces the messages of an idle leader. The library sends about seven heartbeats per
// heartbeat timeout, at random times, and each of them wakes two processes. An idle leader sends
// one per interval, to all followers at the same moment. Heartbeats are only delayed, which Raft
// tolerates like a slow network.
//
// A nil idlePacer is never idle.
type idlePacer struct {
	interval time.Duration // between the heartbeats of an idle leader
	// trigger makes the library send its next heartbeat without setting its own timer, which saves
	// a wake-up.
	trigger func()

	mu            sync.Mutex
	lastActive    time.Time
	nextHeartbeat map[raft.ServerID]time.Time
	activity      chan struct{} // closed by markActive; nil unless waitForActivity needs it
}

func newIdlePacer(interval time.Duration, trigger func()) *idlePacer {
	return &idlePacer{
		interval: interval, trigger: trigger, lastActive: time.Now(), nextHeartbeat: map[raft.ServerID]time.Time{},
	}
}

// markActive restores the library's pace for idleAfter.
func (p *idlePacer) markActive() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastActive = time.Now()
	clear(p.nextHeartbeat)
	if p.activity != nil {
		close(p.activity)
		p.activity = nil
	}
}

// waitForActivity blocks while the leader is idle, for at most maxIdleWait.
func (p *idlePacer) waitForActivity() {
	p.mu.Lock()
	if p.activity == nil {
		p.activity = make(chan struct{})
	}
	activity := p.activity
	p.mu.Unlock()
	if !p.idle() {
		return
	}
	select {
	case <-activity:
	case <-task.Tick(maxIdleWait):
	}
}

func (p *idlePacer) idle() bool {
	return p != nil && time.Since(p.lastActivity()) >= idleAfter
}

func (p *idlePacer) lastActivity() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastActive
}

// delayHeartbeat waits for the first tick after the previous heartbeat to a follower. If a slow
// response has used up that time, it returns immediately.
func (p *idlePacer) delayHeartbeat(id raft.ServerID) {
	if !p.idle() {
		return
	}
	p.mu.Lock()
	next := p.nextHeartbeat[id]
	p.mu.Unlock()
	p.trigger()
	time.Sleep(time.Until(next))
	p.mu.Lock()
	p.nextHeartbeat[id] = time.Now().Add(task.UntilTick(p.interval))
	p.mu.Unlock()
}

// isHeartbeat recognizes the library's heartbeats, which carry only the term.
func isHeartbeat(a *raft.AppendEntriesRequest) bool {
	return len(a.Entries) == 0 && a.PrevLogEntry == 0 && a.LeaderCommitIndex == 0
}
