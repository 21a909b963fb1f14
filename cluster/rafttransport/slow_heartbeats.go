package rafttransport

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/raftlog"
)

// The library waits for the answer to each heartbeat before it sends the next. A long round trip or a
// follower's slow disk would thus make the followers miss their leader. The transport therefore answers
// late heartbeats itself: on the follower for a slow disk, and otherwise on the leader. No read and no
// commit depends on these answers.

// maxHeartbeatsInFlight limits the connections that the heartbeats to one follower occupy.
const maxHeartbeatsInFlight = 16

// slowRoundTrip is the delay from which the heartbeats on a link overlap.
const slowRoundTrip = localraft.HeartbeatTimeout / 3

// answerDue is the time from which a heartbeat's answer is overdue. It lets an isolated leader refuse
// requests within two seconds.
const answerDue = localraft.HeartbeatTimeout / 4

// heartbeatSender sends the leader's heartbeats, and notices lost followers. On a slow link the
// heartbeats overlap, so they reach the follower at the usual pace.
type heartbeatSender struct {
	scale  func(time.Duration) time.Duration // applies the performance multiplier
	onLost func(term uint64)                 // is called repeatedly while a follower counts as lost
	links  sync.Map                          // from raft.ServerID to *link
}

// link is the state of the heartbeats to one follower.
type link struct {
	slow     time.Duration // slowRoundTrip, scaled
	patience patience
	term     atomic.Uint64 // of the last heartbeat

	mu       sync.Mutex
	delay    time.Duration // the longest recent round trip; each answer shortens it by a quarter
	waiting  time.Time     // when the first heartbeat since the last answer was due, or zero
	sentAt   time.Time     // the last heartbeat
	inFlight int
}

func (s *heartbeatSender) link(id raft.ServerID) *link {
	found, ok := s.links.Load(id)
	if !ok {
		l := &link{slow: s.scale(slowRoundTrip), patience: patience{scale: s.scale, limit: maxLeaderPatience}}
		l.patience.onExhausted = func() { s.onLost(l.term.Load()) }
		found, _ = s.links.LoadOrStore(id, l)
	}
	return found.(*link)
}

// isLost reports whether a follower has exhausted the patience of the leader of term.
func (s *heartbeatSender) isLost(id raft.ServerID, term uint64) bool {
	l := s.link(id)
	return l.term.Load() == term && l.patience.isExhausted()
}

// appendCall sends one request to a follower.
type appendCall func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error

// send sends a heartbeat. On a slow link, it reports success without waiting for the answer.
func (s *heartbeatSender) send(
	id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, call appendCall,
) error {
	l := s.link(id)
	overlaps, due := l.onSend(args.Term)
	if l.patience.isExhausted() { // the voters may have changed
		s.onLost(args.Term)
	}
	if !overlaps {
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
	case <-time.After(l.slow / 4):
		*resp = raft.AppendEntriesResponse{RPCHeader: rpcHeader(), Term: args.Term, Success: true}
		return nil
	}
}

// onSend reports whether heartbeats overlap, and whether one is due. They overlap only on a slow link,
// because each may need a new connection.
func (l *link) onSend(term uint64) (overlaps, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.waiting.IsZero() || term > l.term.Load() {
		l.waiting = now
		l.patience.await(l.patience.scale(answerDue))
		l.term.Store(max(term, l.term.Load()))
	}
	overlaps = l.delay > l.slow && !l.patience.isExhausted()
	hasRoom := l.inFlight < maxHeartbeatsInFlight && now.Sub(l.sentAt) >= l.slow
	due = !overlaps || l.inFlight == 0 || hasRoom
	if due {
		l.inFlight++
		l.sentAt = now
	}
	return overlaps, due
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
	l.patience.stop()
	l.patience.noteDelay(took)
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
	q := rpc.Command.(*raft.AppendEntriesRequest)
	term := q.Term
	if term >= r.currentTerm() {
		r.preVotes.onHeartbeat(q)
	}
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
