package rafttransport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// replicatingCheckInterval is how often a waiting request checks whether Raft still needs it.
const replicatingCheckInterval = 100 * time.Millisecond

// reconnectWaiter keeps Raft from backing off while a follower is down. The library doubles its
// pause after each failed append or snapshot, up to ten seconds, and does not end the pause when
// the follower returns. Its heartbeats continue every few hundred milliseconds. So a failure is
// reported only once a heartbeat has succeeded again: Raft counts one failure, and retries at once.
//
// A nil reconnectWaiter never waits.
type reconnectWaiter struct {
	// replicating reports whether this node leads in term and id is a member.
	replicating func(id raft.ServerID, term uint64) bool

	mu       sync.Mutex
	answered map[raft.ServerID]chan struct{} // closed by the follower's next answer to a heartbeat
}

func newReconnectWaiter(replicating func(raft.ServerID, uint64) bool) *reconnectWaiter {
	return &reconnectWaiter{replicating: replicating, answered: map[raft.ServerID]chan struct{}{}}
}

// wait returns when the follower answers a heartbeat, or when the replication to it ends.
func (w *reconnectWaiter) wait(id raft.ServerID, term uint64) {
	if w == nil {
		return
	}
	answered := w.nextAnswer(id)
	for w.replicating(id, term) {
		select {
		case <-answered:
			return
		case <-time.After(replicatingCheckInterval):
		}
	}
}

func (w *reconnectWaiter) nextAnswer(id raft.ServerID) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.answered[id] == nil {
		w.answered[id] = make(chan struct{})
	}
	return w.answered[id]
}

// onHeartbeatAnswered ends the waits for a follower.
func (w *reconnectWaiter) onHeartbeatAnswered(id raft.ServerID) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if answered := w.answered[id]; answered != nil {
		close(answered)
		delete(w.answered, id)
	}
}
