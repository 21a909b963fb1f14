package rafttransport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
)

// A leader steps down if no majority answers within its lease, which cannot change while Raft runs.
// The library waits for each heartbeat before it sends the next, so a long round trip, a lack of
// processor time or a follower's slow disk would end every term. The transport therefore answers late
// heartbeats itself: on the follower for a slow disk, and otherwise on the leader. As in quiesce.go, these
// answers only extend the lease, on which no read and no commit depends.

const (
	// maxHeartbeatsInFlight limits the connections that the heartbeats to one follower occupy.
	maxHeartbeatsInFlight = 16
	// A follower counts as reachable for patienceFactor times its recent delay, and at most for
	// maxPatience. A request on a new connection takes four round trips.
	patienceFactor = 6
	maxPatience    = 5 * time.Second
	// Overload delays answers at random, and between them the link looks fast. For lateMemory after a late
	// answer, a follower therefore counts as reachable for at least latePatience.
	lateMemory   = time.Minute
	latePatience = 3 * time.Second
)

// heartbeatSender sends the leader's heartbeats, and answers late ones itself. On a slow link the
// heartbeats overlap, so they reach the follower at the usual pace.
type heartbeatSender struct {
	wait  time.Duration // a link with a longer delay is slow
	links sync.Map      // from raft.ServerID to *link
}

// link is the state of the heartbeats to one follower.
type link struct {
	slow time.Duration // heartbeatSender.wait

	mu       sync.Mutex
	delay    time.Duration // the longest recent round trip; each answer shortens it by a quarter
	waiting  time.Time     // when the first heartbeat since the last answer was due, or zero
	lateAt   time.Time     // the last answer that took longer than slow
	sentAt   time.Time     // the last heartbeat
	inFlight int
}

func (s *heartbeatSender) link(id raft.ServerID) *link {
	l, ok := s.links.Load(id)
	if !ok {
		l, _ = s.links.LoadOrStore(id, &link{slow: s.wait})
	}
	return l.(*link)
}

// appendCall sends one request to a follower.
type appendCall func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error

// send sends a heartbeat. If the answer is late, but the follower's recent delays explain that (see
// onSend), send reports success without waiting for it.
func (s *heartbeatSender) send(
	id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, call appendCall,
) error {
	l := s.link(id)
	patient, due := l.onSend()
	if !patient {
		return l.measure(call, args, resp)
	}
	// The call can outlive this function, and Raft reuses args and resp.
	request := *args
	answer := new(raft.AppendEntriesResponse)
	done := make(chan error, 1)
	if due {
		go func() { done <- l.measure(call, &request, answer) }() // ends within raftTimeout
	}
	select {
	case err := <-done:
		*resp = *answer
		return err
	case <-time.After(s.wait / 4): // leaves most of the lease to a leader that waits for a processor
		*resp = raft.AppendEntriesResponse{RPCHeader: rpcHeader(), Term: args.Term, Success: true}
		return nil
	}
}

// onSend reports whether the follower counts as reachable without an answer, and whether a heartbeat is due.
// Heartbeats overlap only on a slow link, because each may need a new connection.
func (l *link) onSend() (patient, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.waiting.IsZero() {
		l.waiting = now
	}
	silence := now.Sub(l.waiting)
	isSlow := l.delay > l.slow
	wasLate := now.Sub(l.lateAt) < lateMemory
	excusedAsSlow := isSlow && silence < min(patienceFactor*l.delay, maxPatience)
	excusedAsLate := wasLate && silence < latePatience
	patient = excusedAsSlow || excusedAsLate

	mayOverlap := isSlow && l.inFlight < maxHeartbeatsInFlight && now.Sub(l.sentAt) >= l.slow
	due = !patient || l.inFlight == 0 || mayOverlap
	if due {
		l.inFlight++
		l.sentAt = now
	}
	return patient, due
}

func (l *link) measure(call appendCall, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sent := time.Now()
	err := call(args, resp)
	if err == nil {
		l.onAnswer(time.Since(sent))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inFlight--
	return err
}

func (l *link) onAnswer(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delay, l.waiting = max(took, l.delay-l.delay/4), time.Time{}
	if took > l.slow {
		l.lateAt = time.Now()
	}
}

// HeartbeatDelay returns the longest recent time that a follower took to answer, or the time for
// which it has been silent.
func (t Transport) HeartbeatDelay(id raft.ServerID) time.Duration {
	l := t.heartbeats.link(id)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting.IsZero() {
		return l.delay
	}
	return max(l.delay, time.Since(l.waiting))
}

// receiveHeartbeat handles a heartbeat on the follower, on the goroutine of the connection. It
// passes the heartbeat to Raft. While Raft waits for a write or installs a snapshot,
// receiveHeartbeat answers in its place, because a change of the leader would not help. Raft counts
// the end of an append as a contact with the leader, so the missed heartbeat starts no election.
func (r *raftReceiver) receiveHeartbeat(rpc raft.RPC, closed <-chan struct{}) {
	term := rpc.Command.(*raft.AppendEntriesRequest).Term
	queue, answered := r.heartbeats, make(chan raft.RPCResponse, 1)
	check := time.NewTicker(r.diskWait)
	defer check.Stop()
	for {
		select {
		case queue <- raft.RPC{Command: rpc.Command, RespChan: answered}:
			queue = nil
		case a := <-answered:
			rpc.RespChan <- a // buffered
			return
		case <-check.C:
			if (r.disk.Latency(time.Now()).Pending > 0 || r.installing.Load()) && term >= r.currentTerm() {
				rpc.Respond(r.heartbeatAnswer(term), nil)
				return
			}
		case <-closed:
			rpc.Respond(nil, raft.ErrTransportShutdown)
			return
		}
	}
}

// heartbeatAnswer returns the response that the transport gives in place of Raft. Once a write has
// missed its deadline, the response has NoRetryBackoff set, as the mark of a stalled disk.
func (r *raftReceiver) heartbeatAnswer(term uint64) *raft.AppendEntriesResponse {
	stalled := r.disk != nil && r.disk.Latency(time.Now()).Pending >= raftlog.WriteDeadline
	return &raft.AppendEntriesResponse{RPCHeader: rpcHeader(), Term: term, Success: true, NoRetryBackoff: stalled}
}

// isStalled reports whether a response has the mark of a stalled disk (see heartbeatAnswer). The
// library ignores NoRetryBackoff in a successful response. A marked response does not resume the
// replication, because further appends to the follower would only pile up, each on a connection of
// its own.
func isStalled(a *raft.AppendEntriesResponse) bool { return a.Success && a.NoRetryBackoff }
