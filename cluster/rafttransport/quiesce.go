package rafttransport

import (
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/task"
)

// A cluster without reads and writes quiesces: the leader sends one heartbeat per quiescedInterval,
// and marks it so that the follower waits that much longer for the next one. Any request ends this
// state. The price is that the loss of a quiesced leader is noticed up to one interval later.
//
// The leader's transport answers the library's other heartbeats itself. No read and no commit depends
// on these answers. raft.VerifyLeader would count them and must not be used.
const (
	quiesceAfter     = 5 * time.Second
	quiescedInterval = time.Second
	// quiesceMark is the PrevLogTerm of a marked heartbeat. The library ignores that field in
	// heartbeats.
	quiesceMark = math.MaxUint64
)

// quiescer is the leader's side of quiescing. It decides which heartbeats are sent and marked.
type quiescer struct {
	allowed func() bool // must not block; false counts as activity

	mu       sync.Mutex
	lastBusy time.Time
	next     map[raft.ServerID]time.Time // when each quiesced follower expects a heartbeat
}

func newQuiescer(allowed func() bool) *quiescer {
	return &quiescer{allowed: allowed, next: map[raft.ServerID]time.Time{}}
}

// prepareHeartbeat marks a heartbeat if the cluster is quiesced. It returns false if the follower
// does not need this heartbeat. lastWrite is the time of the last entry or failed request.
func (q *quiescer) prepareHeartbeat(id raft.ServerID, a *raft.AppendEntriesRequest, lastWrite time.Time) (send bool) {
	a.PrevLogTerm = 0 // the library reuses the request
	busy := !q.allowed()
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if busy {
		q.lastBusy = now
	}
	if now.Sub(lastWrite) < quiesceAfter || now.Sub(q.lastBusy) < quiesceAfter {
		clear(q.next)
		return true
	}
	if now.Before(q.next[id]) {
		return false
	}
	a.PrevLogTerm = quiesceMark
	// Heartbeats arrive here on the ticks of the pacer. Half a tick absorbs their jitter.
	q.next[id] = now.Add(task.UntilTick(quiescedInterval) - localraft.IdleHeartbeatInterval/2)
	return true
}

// quiescedTimer is the follower's side of quiescing. It replaces the library's election timer
// between marked heartbeats.
type quiescedTimer struct {
	timeout time.Duration // the usual heartbeat timeout
	suspend func(bool)    // suspends or resumes the library's timer

	mu    sync.Mutex
	timer *time.Timer // nil while the library's timer runs
}

// observe extends the timer for a marked heartbeat, and resumes the library's timer for an unmarked
// one or a request to campaign. It is called after Raft has taken the request: the library checks
// its last contact as soon as its timer resumes, so it must have seen the heartbeat first.
func (q *quiescedTimer) observe(request any, currentTerm uint64) {
	switch a := request.(type) {
	case *raft.TimeoutNowRequest:
		q.stop()
	case *raft.AppendEntriesRequest:
		switch {
		case !isHeartbeat(a) || a.Term < currentTerm:
		case a.PrevLogTerm == quiesceMark:
			q.extend()
		default:
			q.stop()
		}
	}
}

// extend postpones an election by one interval and, like the library, by one to two timeouts.
func (q *quiescedTimer) extend() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.timer == nil {
		q.suspend(true)
	} else {
		q.timer.Stop() // after Reset, the runtime would still wake the process at the earlier time
	}
	q.timer = time.AfterFunc(quiescedInterval+q.timeout+rand.N(q.timeout), q.stop)
}

// stop resumes the library's timer.
func (q *quiescedTimer) stop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.timer != nil {
		q.timer.Stop()
		q.timer = nil
		q.suspend(false)
	}
}
