package rafttransport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/raftlog"
)

const (
	// answerTime is for how long a request of another node counts as open after Raft has taken it. A busy
	// voter answers all waiting requests at once, however far apart they were sent.
	answerTime = 20 * time.Millisecond
	// maxYield limits for how long a candidate gives way, because its rival may lack a majority.
	maxYield = 10 * time.Second
)

// preVotes decides which candidates this node supports. One rule applies to its own campaign and to
// those of others: a candidate gives way to the leader until this node's patience with that leader is
// exhausted, and to a better candidate whose request crosses its own. Random timeouts keep candidates
// apart only if messages are much faster, and a split vote on slow disks costs many seconds.
//
// The rule only withholds pre-votes, so safety does not depend on it. A nil preVotes supports all.
type preVotes struct {
	patience patience // with the leader

	mu         sync.Mutex
	leader     candidacy // the sender of the last heartbeat
	nextDue    time.Time // of its next heartbeat
	candidates map[string]*candidate
}

// candidate is the latest request of a node for a pre-vote.
type candidate struct {
	request       raft.RequestPreVoteRequest
	askedAt       time.Time // zero for this node
	yieldingSince time.Time // when it first gave way to a rival in request.Term, or zero
}

func newPreVotes(scale func(time.Duration) time.Duration) *preVotes {
	return &preVotes{patience: patience{scale: scale, limit: maxFollowerPatience}, candidates: map[string]*candidate{}}
}

// onHeartbeat is called when a heartbeat of the current or a later term arrives.
func (v *preVotes) onHeartbeat(q *raft.AppendEntriesRequest) {
	if v == nil {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	leader := candidacy{q.Term, string(q.ID)}
	if leader == v.leader {
		v.patience.noteDelay(time.Since(v.nextDue))
	}
	interval := v.patience.scale(localraft.IdleHeartbeatInterval)
	if q.PrevLogTerm == quiesceMark {
		interval = quiescedInterval
	}
	v.leader, v.nextDue = leader, time.Now().Add(interval)
	v.patience.await(interval)
}

// onRequest records that the request of another node is open now.
func (v *preVotes) onRequest(q raft.RequestPreVoteRequest) {
	if v == nil {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	c := v.candidateOf(&q)
	c.request, c.askedAt = q, time.Now()
}

// candidateOf returns the record of q's sender in q's term. The caller holds v.mu.
func (v *preVotes) candidateOf(q *raft.RequestPreVoteRequest) *candidate {
	c := v.candidates[string(q.ID)]
	if c == nil || c.request.Term != q.Term {
		c = &candidate{request: *q}
		v.candidates[string(q.ID)] = c
	}
	return c
}

// awaitsLeader reports whether the candidate of q must give way to the leader. A leader that asks for a
// pre-vote has stepped down.
func (v *preVotes) awaitsLeader(q *raft.RequestPreVoteRequest) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return string(q.ID) != v.leader.id && v.patience.isWaiting()
}

// supports reports whether q gets a pre-vote. Requests that were open since the given time cross it.
func (v *preVotes) supports(q *raft.RequestPreVoteRequest, since time.Time) bool {
	if v == nil {
		return true
	}
	if v.awaitsLeader(q) {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	c := v.candidateOf(q)
	for _, rival := range v.candidates {
		if rival != c && outranks(&rival.request, q) && !rival.askedAt.Before(since) {
			if c.yieldingSince.IsZero() {
				c.yieldingSince = time.Now()
			}
			return time.Since(c.yieldingSince) > maxYield
		}
	}
	return true
}

// outranks reports whether a is the better of two candidates for one term: it has the newer log, or the same
// log and the smaller ID.
func outranks(a, b *raft.RequestPreVoteRequest) bool {
	endA := raftlog.Position{Term: a.LastLogTerm, Index: a.LastLogIndex}
	endB := raftlog.Position{Term: b.LastLogTerm, Index: b.LastLogIndex}
	winsTie := endA == endB && string(a.ID) < string(b.ID)
	return a.Term == b.Term && (endB.Behind(endA) || winsTie)
}
