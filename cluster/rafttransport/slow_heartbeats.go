package rafttransport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
)

// A leader steps down if no majority answers within its lease, which cannot change while Raft runs.
// The library waits for each heartbeat before it sends the next, so a long round trip or a follower's
// slow disk would end every term. The transport therefore answers late heartbeats itself: on the
// leader for a slow link, and on the follower for a slow disk. As in quiesce.go, these answers only
// extend the lease, on which no read and no commit depends.

const (
	// maxHeartbeatsInFlight limits the connections that the heartbeats to one follower occupy.
	maxHeartbeatsInFlight = 16
	// A follower counts as reachable for patienceFactor times its recent delay, and at most for
	// maxPatience. A request on a new connection takes four round trips.
	patienceFactor = 6
	maxPatience    = 5 * time.Second
)

// heartbeatSender is the leader's side. On a slow link its heartbeats overlap, so they reach the
// follower at the usual pace.
type heartbeatSender struct {
	wait  time.Duration // a link with a longer delay is slow
	links sync.Map      // from raft.ServerID to *link
}

// link is the state of the heartbeats to one follower.
type link struct {
	mu       sync.Mutex
	delay    time.Duration // the longest recent round trip; each answer shortens it by a quarter
	waiting  time.Time     // the first heartbeat since the last answer, or zero
	inFlight int
}

func (s *heartbeatSender) link(id raft.ServerID) *link {
	l, ok := s.links.Load(id)
	if !ok {
		l, _ = s.links.LoadOrStore(id, new(link))
	}
	return l.(*link)
}

// appendCall sends one request to a follower.
type appendCall func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error

// send sends a heartbeat. It reports success in place of a follower that is as late as usual.
func (s *heartbeatSender) send(
	id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, call appendCall,
) error {
	l := s.link(id)
	if overlap := l.onSend(s.wait); !overlap {
		return l.measure(call, args, resp)
	}
	request, answer, done := *args, new(raft.AppendEntriesResponse), make(chan error, 1) // Raft reuses its own
	go func() { done <- l.measure(call, &request, answer) }()                            // ends within raftTimeout
	select {
	case err := <-done:
		*resp = *answer
		return err
	case <-time.After(s.wait):
		*resp = raft.AppendEntriesResponse{RPCHeader: rpcHeader(), Term: args.Term, Success: true}
		return nil
	}
}

// onSend reports whether the next heartbeat may follow before this one is answered.
func (l *link) onSend(slow time.Duration) (overlap bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting.IsZero() {
		l.waiting = time.Now()
	}
	l.inFlight++
	return l.delay > slow && l.inFlight < maxHeartbeatsInFlight &&
		time.Since(l.waiting) < min(patienceFactor*l.delay, maxPatience)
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

// receiveHeartbeat is the follower's side, and runs on the goroutine of the connection. It passes a
// heartbeat to Raft, but answers itself while Raft waits for a write that has not missed its deadline.
// Raft counts the end of an append as a contact with the leader, so it does not miss the heartbeat.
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
			switch busy := r.disk.Latency(time.Now()).Pending; {
			case busy >= raftlog.WriteDeadline:
				rpc.Respond(nil, raftlog.ErrDiskStalled)
				return
			case (busy > 0 || r.installing.Load()) && term >= r.currentTerm():
				rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: rpcHeader(), Term: term, Success: true}, nil)
				return
			}
		case <-closed:
			rpc.Respond(nil, raft.ErrTransportShutdown)
			return
		}
	}
}
