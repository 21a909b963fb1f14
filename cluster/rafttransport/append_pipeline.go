package rafttransport

import (
	"cmp"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
)

// maxQueuedResponses limits the responses of one follower that wait for Raft.
const maxQueuedResponses = 1024

// maxPipelineBacklog is the number of committed entries that a follower may lack in pipeline mode.
// Without new writes, the library pipelines only one batch per CommitTimeout, about 200 entries a
// second. Outside a pipeline it sends batches until the follower has caught up.
const maxPipelineBacklog = 256

// appendPipeline wraps the library's pipeline. It lets parallelSender send entries and the commit
// index before Raft does, and it buffers responses.
//
// The buffer prevents a deadlock. When a follower rejects an append, Raft stops reading responses
// immediately but keeps sending for a while. Without a buffer the sender would wait for the
// response reader, which waits for Raft. The follower would get nothing more in this term, and
// Shutdown would never return.
type appendPipeline struct {
	raft.AppendPipeline
	sender     *parallelSender // nil disables parallel sends
	pacer      *idlePacer
	onAccepted func(term, index uint64)         // receives the follower's match index; may be nil
	extend     func(*raft.AppendEntriesRequest) // adds the entries that the log has by now; may be nil
	distance   func() time.Duration             // the round trip of the network to the follower; may be nil
	answered   chan struct{}                    // signals a response of the follower
	responses  chan raft.AppendFuture
	closed     chan struct{}

	sent     sentLog
	inflight inflightAppends
}

// sentLog records how much of the log was sent to the follower.
type sentLog struct {
	mu              sync.Mutex     // held while a request is written
	header          raft.RPCHeader // the same for all requests
	term            uint64         // 0 before the first request
	last            raftlog.Position
	lastCommitIndex uint64    // the greatest commit index that was sent
	lastAppend      time.Time // when the last of Raft's own requests was sent
}

// inflightAppends tracks unanswered requests, and acknowledgements that Raft has not asked for yet.
type inflightAppends struct {
	mu         sync.Mutex
	requests   []appendRequest // in the order of sending
	bytes      int             // total size of requests
	matchIndex uint64          // the last entry that the follower has
	lastAppend time.Duration   // the response time of the last answered request with entries, less the distance
	pace       appendPace
	rejection  *raft.AppendEntriesResponse
	pending    []*pendingAppend // Raft's appends that wait for the response to a parallel send
}

// rejected reports whether the follower has rejected a request of this pipeline.
func (in *inflightAppends) rejected() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.rejection != nil
}

// hasRoom reports whether a parallel request with size bytes of entries may be sent now.
func (in *inflightAppends) hasRoom(size int) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	withinLimits := len(in.requests) < maxParallelRequests && in.bytes+size <= maxParallelBytes
	if in.rejection != nil || !withinLimits {
		return false
	}
	if size == 0 {
		return true // only entries wait for a busy follower and for the pace
	}
	return !in.followerIsBusy() && in.pace.untilNext() <= 0
}

// hasRoomForCommitIndex is like hasRoom(0), but for a distant follower it does not count the
// requests that are still on the network against maxParallelRequests. The commit index is urgent,
// because reads at the follower wait for it.
func (in *inflightAppends) hasRoomForCommitIndex() bool {
	if in.hasRoom(0) {
		return true
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	isDistant := in.pace.distance > 0
	if in.rejection != nil || !isDistant {
		return false
	}
	return len(in.requests) < maxRequestsInFlight/2 && in.atFollower() < maxParallelRequests
}

// appendRequest is a request in flight.
type appendRequest struct {
	parallel bool
	size     int
	sent     time.Time
}

// pendingAppend is the raft.AppendFuture for entries that were already sent in parallel.
type pendingAppend struct {
	start time.Time
	args  *raft.AppendEntriesRequest
	resp  *raft.AppendEntriesResponse
}

// Error implements raft.AppendFuture. It need not wait, because Consumer delivers only completed
// futures.
func (*pendingAppend) Error() error { return nil }

// Start implements raft.AppendFuture.
func (a *pendingAppend) Start() time.Time { return a.start }

// Request implements raft.AppendFuture.
func (a *pendingAppend) Request() *raft.AppendEntriesRequest { return a.args }

// Response implements raft.AppendFuture.
func (a *pendingAppend) Response() *raft.AppendEntriesResponse { return a.resp }

func newAppendPipeline(p raft.AppendPipeline, a *parallelSender) *appendPipeline {
	w := &appendPipeline{
		AppendPipeline: p, sender: a, responses: make(chan raft.AppendFuture, maxQueuedResponses),
		answered: make(chan struct{}, 1), closed: make(chan struct{}),
	}
	if a != nil {
		a.add(w)
	}
	go w.forwardResponses()
	return w
}

// AppendEntries implements raft.AppendPipeline. It never returns an error, because the library
// would log the error with the follower's address, which is a data race with address changes. A
// failure is delivered as a rejection instead, which makes Raft abandon the pipeline.
func (p *appendPipeline) AppendEntries(
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	if p.isRedundant(args) {
		// Without the pause, the library would wake up to repeat the append every CommitTimeout.
		p.pacer.waitForActivity()
		return &pendingAppend{time.Now(), args, resp}, nil // Raft does not wait for a response
	}
	p.holdBack(args)
	f, err := p.appendEntries(args, resp)
	if err == nil {
		return f, nil
	}
	failed := &pendingAppend{time.Now(), args, new(raft.AppendEntriesResponse)}
	select {
	case p.responses <- failed:
	default: // Raft has stopped reading responses
	}
	return failed, nil
}

func (p *appendPipeline) appendEntries(
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	p.sent.mu.Lock()
	defer p.sent.mu.Unlock()
	end := raftlog.Position{Index: args.PrevLogEntry, Term: args.PrevLogTerm}
	if n := len(args.Entries); n > 0 {
		end = raftlog.Position{Index: args.Entries[n-1].Index, Term: args.Entries[n-1].Term}
		if p.sent.term != 0 && end.Index <= p.sent.last.Index {
			f := &pendingAppend{time.Now(), args, resp}
			return f, p.respondWhenAcked(f)
		}
	}
	if args.LeaderCommitIndex > end.Index+maxPipelineBacklog {
		return nil, raft.ErrPipelineShutdown
	}
	p.sent.lastAppend = time.Now()
	if p.sent.term == 0 || end.Index > p.sent.last.Index {
		p.sent.last = end
	}
	p.sent.header, p.sent.term = args.RPCHeader, args.Term
	return p.sendRequest(args, resp, appendRequest{size: entriesSize(args.Entries)})
}

// isRedundant reports whether an idle leader can skip an append, because it only repeats the commit
// index.
func (p *appendPipeline) isRedundant(args *raft.AppendEntriesRequest) bool {
	p.sent.mu.Lock()
	defer p.sent.mu.Unlock()
	hasNews := len(args.Entries) > 0 || args.LeaderCommitIndex > p.sent.lastCommitIndex
	if hasNews {
		return false
	}
	sentRecently := time.Since(p.sent.lastAppend) < idleAppendInterval
	return sentRecently && p.pacer.idle() && !p.inflight.rejected()
}

// sendParallel sends logs if they directly follow the last sent entry and little is in flight.
func (p *appendPipeline) sendParallel(logs []*raft.Log, size int, committed uint64) {
	if !p.sent.mu.TryLock() {
		return
	}
	defer p.sent.mu.Unlock()
	followsLastSent := p.sent.term != 0 && logs[0].Term == p.sent.term && logs[0].Index == p.sent.last.Index+1
	if !followsLastSent || !p.inflight.hasRoom(size) {
		return
	}
	args := &raft.AppendEntriesRequest{
		RPCHeader: p.sent.header, Term: p.sent.term, PrevLogEntry: p.sent.last.Index, PrevLogTerm: p.sent.last.Term,
		Entries: logs, LeaderCommitIndex: committed,
	}
	request := appendRequest{parallel: true, size: size}
	if _, err := p.sendRequest(args, new(raft.AppendEntriesResponse), request); err == nil {
		last := logs[len(logs)-1]
		p.sent.last = raftlog.Position{Index: last.Index, Term: last.Term}
	}
}

// sendCommitIndex sends the commit index unless the follower has it. It returns false if the caller
// should try again later.
func (p *appendPipeline) sendCommitIndex(committed uint64) bool {
	if !p.sent.mu.TryLock() {
		return false
	}
	defer p.sent.mu.Unlock()
	committed = min(committed, p.sent.last.Index)
	if p.sent.term == 0 || committed <= p.sent.lastCommitIndex || p.inflight.rejected() {
		return true
	}
	if !p.inflight.hasRoomForCommitIndex() {
		return false
	}
	args := &raft.AppendEntriesRequest{
		RPCHeader: p.sent.header, Term: p.sent.term, PrevLogEntry: p.sent.last.Index,
		PrevLogTerm: p.sent.last.Term, LeaderCommitIndex: committed,
	}
	_, err := p.sendRequest(args, new(raft.AppendEntriesResponse), appendRequest{parallel: true})
	return err != nil || p.sent.lastCommitIndex >= committed
}

// sendRequest passes a request to the library. After an error Raft abandons the pipeline.
func (p *appendPipeline) sendRequest(
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, f appendRequest,
) (raft.AppendFuture, error) {
	limitCommitIndex(args)
	f.sent = time.Now()
	p.sent.lastCommitIndex = max(p.sent.lastCommitIndex, args.LeaderCommitIndex)
	p.inflight.mu.Lock()
	p.inflight.requests = append(p.inflight.requests, f)
	p.inflight.bytes += f.size
	if f.size > 0 {
		p.inflight.pace.sentAt = f.sent
	}
	p.inflight.mu.Unlock()
	future, err := p.AppendPipeline.AppendEntries(args, resp)
	if err != nil { // no response will come
		p.inflight.mu.Lock()
		defer p.inflight.mu.Unlock()
		p.inflight.rejection = cmp.Or(p.inflight.rejection, new(raft.AppendEntriesResponse))
		p.wakeWaiters()
	}
	return future, err
}

// respondWhenAcked completes f once the follower has acknowledged its last entry or rejected a
// request.
func (p *appendPipeline) respondWhenAcked(f *pendingAppend) error {
	p.inflight.mu.Lock()
	defer p.inflight.mu.Unlock()
	p.inflight.pending = append(p.inflight.pending, f)
	return p.deliverReady()
}

// deliverReady passes the completed pending appends to Raft. The caller holds p.inflight.mu.
func (p *appendPipeline) deliverReady() error {
	for len(p.inflight.pending) > 0 {
		f := p.inflight.pending[0]
		switch last := f.args.Entries[len(f.args.Entries)-1].Index; {
		case last <= p.inflight.matchIndex:
			*f.resp = raft.AppendEntriesResponse{
				RPCHeader: rpcHeader(), Term: f.args.Term, LastLog: p.inflight.matchIndex, Success: true,
			}
		case p.inflight.rejection != nil:
			*f.resp = *p.inflight.rejection
		default:
			return nil
		}
		select {
		case p.responses <- f:
			p.inflight.pending = p.inflight.pending[1:]
		default: // Raft has stopped reading responses
			return raft.ErrPipelineShutdown
		}
	}
	return nil
}

// forwardResponses passes the follower's responses to Raft until Close.
func (p *appendPipeline) forwardResponses() {
	for {
		select {
		case f := <-p.AppendPipeline.Consumer():
			if p.onResponse(f) {
				continue
			}
			select {
			case p.responses <- f:
			case <-p.closed:
				return
			}
		case <-p.closed:
			return
		}
	}
}

// onResponse records a response. It returns true if the request was a parallel send, so Raft must
// not see the response.
func (p *appendPipeline) onResponse(f raft.AppendFuture) bool {
	p.inflight.mu.Lock()
	defer p.inflight.mu.Unlock()
	flight := p.inflight.requests[0]
	p.inflight.requests = p.inflight.requests[1:]
	p.inflight.bytes -= flight.size
	switch resp, entries := f.Response(), f.Request().Entries; {
	case p.inflight.rejection != nil:
	case f.Error() != nil:
		// Raft treats an error as a rejection
		p.inflight.rejection = new(raft.AppendEntriesResponse)
	case !resp.Success || resp.Term > f.Request().Term:
		p.inflight.rejection = resp
	case len(entries) > 0:
		p.inflight.matchIndex = entries[len(entries)-1].Index
		p.inflight.lastAppend = p.inflight.pace.onAnswer(flight.sent)
		if p.onAccepted != nil {
			p.onAccepted(f.Request().Term, p.inflight.matchIndex)
		}
	}
	p.wakeWaiters()
	return flight.parallel
}

// wakeWaiters is called when a request has been answered or has failed. It passes completed appends
// to Raft, and wakes waitForFollower. The caller holds p.inflight.mu.
func (p *appendPipeline) wakeWaiters() {
	p.deliverReady() // the next AppendEntries reports a failure
	select {
	case p.answered <- struct{}{}:
	default:
	}
}

// Consumer implements raft.AppendPipeline.
func (p *appendPipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

// Close implements raft.AppendPipeline. Raft calls it once.
func (p *appendPipeline) Close() error {
	if p.sender != nil {
		p.sender.remove(p)
	}
	close(p.closed)
	return p.AppendPipeline.Close()
}
