package rafttransport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
)

// maxQueuedResponses is how many answers of a follower may wait for Raft.
const maxQueuedResponses = 1024

// appendPipeline is raft's pipeline with changes.
//
// It has room for answers. When a follower refuses an append, because there is a newer term or its
// log differs, Raft stops reading answers at once, and sends on until it notices. Without room the
// sender then waits for the reader of answers, which waits for Raft, for ever: the follower gets
// nothing more in this term, and Shutdown never returns.
//
// And entries, and how far they are committed, can be sent ahead of Raft.
type appendPipeline struct {
	raft.AppendPipeline
	sender    *parallelSender // nil: nothing is sent ahead
	responses chan raft.AppendFuture
	closed    chan struct{}

	sent     sentLog
	inflight inflightAppends
}

// sentLog is how far the log was sent.
type sentLog struct {
	mu              sync.Mutex     // held while something is written
	header          raft.RPCHeader // of all requests
	term            uint64         // likewise; 0 before the first
	last            raftlog.Position
	lastCommitIndex uint64 // the greatest commit index that was sent
}

// inflightAppends is what was sent and not answered, or answered and not asked for.
type inflightAppends struct {
	mu         sync.Mutex
	requests   []appendRequest // in the order of their answers
	bytes      int             // of their entries
	matchIndex uint64          // the last entry that the follower has
	rejection  *raft.AppendEntriesResponse
	pending    []*pendingAppend // by Raft, of what was sent ahead and has no answer yet
}

// rejected reports whether the follower takes nothing more from this pipeline.
func (in *inflightAppends) rejected() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.rejection != nil
}

func (in *inflightAppends) hasRoom(size int) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.rejection == nil && len(in.requests) < maxParallelRequests && in.bytes+size <= maxParallelBytes
}

// appendRequest is a request under way.
type appendRequest struct {
	parallel bool
	size     int
}

// pendingAppend is an append of Raft's whose entries were sent ahead. It implements
// raft.AppendFuture.
type pendingAppend struct {
	start time.Time
	args  *raft.AppendEntriesRequest
	resp  *raft.AppendEntriesResponse
}

// Error implements raft.AppendFuture. Raft has it from the consumer, where it is ready.
func (*pendingAppend) Error() error { return nil }

// Start implements raft.AppendFuture.
func (a *pendingAppend) Start() time.Time { return a.start }

// Request implements raft.AppendFuture.
func (a *pendingAppend) Request() *raft.AppendEntriesRequest { return a.args }

// Response implements raft.AppendFuture.
func (a *pendingAppend) Response() *raft.AppendEntriesResponse { return a.resp }

func newAppendPipeline(p raft.AppendPipeline, a *parallelSender) *appendPipeline {
	w := &appendPipeline{AppendPipeline: p, sender: a, responses: make(chan raft.AppendFuture, maxQueuedResponses), closed: make(chan struct{})}
	if a != nil {
		a.add(w)
	}
	go w.forwardResponses()
	return w
}

// AppendEntries implements raft.AppendPipeline. It never returns an error. The library would log it
// with the follower's address, which it may be changing at that moment, without a lock. Raft hears
// of the failure as of a connection that breaks later: as a refusal, at which it gives the pipeline
// up.
func (p *appendPipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	f, err := p.appendEntries(args, resp)
	if err == nil {
		return f, nil
	}
	failed := &pendingAppend{time.Now(), args, new(raft.AppendEntriesResponse)}
	select {
	case p.responses <- failed:
	default: // Raft reads no answers any more
	}
	return failed, nil
}

func (p *appendPipeline) appendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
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
	if p.sent.term == 0 || end.Index > p.sent.last.Index {
		p.sent.last = end
	}
	p.sent.header, p.sent.term = args.RPCHeader, args.Term
	return p.sendRequest(args, resp, appendRequest{false, entriesSize(args.Entries)})
}

// sendParallel sends logs if the follower has been sent everything before them, and little is under
// way.
func (p *appendPipeline) sendParallel(logs []*raft.Log, size int, committed uint64) {
	if !p.sent.mu.TryLock() {
		return
	}
	defer p.sent.mu.Unlock()
	if p.sent.term == 0 || logs[0].Term != p.sent.term || logs[0].Index != p.sent.last.Index+1 || !p.inflight.hasRoom(size) {
		return
	}
	args := &raft.AppendEntriesRequest{
		RPCHeader: p.sent.header, Term: p.sent.term, PrevLogEntry: p.sent.last.Index, PrevLogTerm: p.sent.last.Term, Entries: logs, LeaderCommitIndex: committed,
	}
	if _, err := p.sendRequest(args, new(raft.AppendEntriesResponse), appendRequest{true, size}); err == nil {
		last := logs[len(logs)-1]
		p.sent.last = raftlog.Position{Index: last.Index, Term: last.Term}
	}
}

// sendCommitIndex sends a commit index, unless the follower has heard it. It reports whether there
// is nothing left to do.
func (p *appendPipeline) sendCommitIndex(committed uint64) bool {
	if !p.sent.mu.TryLock() {
		return false
	}
	defer p.sent.mu.Unlock()
	if committed = min(committed, p.sent.last.Index); p.sent.term == 0 || committed <= p.sent.lastCommitIndex || p.inflight.rejected() {
		return true
	}
	if !p.inflight.hasRoom(0) {
		return false
	}
	args := &raft.AppendEntriesRequest{RPCHeader: p.sent.header, Term: p.sent.term, PrevLogEntry: p.sent.last.Index, PrevLogTerm: p.sent.last.Term, LeaderCommitIndex: committed}
	_, err := p.sendRequest(args, new(raft.AppendEntriesResponse), appendRequest{true, 0})
	return err != nil || p.sent.lastCommitIndex >= committed
}

// sendRequest hands a request to the library. After an error Raft gives the pipeline up.
func (p *appendPipeline) sendRequest(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, f appendRequest) (raft.AppendFuture, error) {
	limitCommitIndex(args)
	p.sent.lastCommitIndex = max(p.sent.lastCommitIndex, args.LeaderCommitIndex)
	p.inflight.mu.Lock()
	p.inflight.requests = append(p.inflight.requests, f)
	p.inflight.bytes += f.size
	p.inflight.mu.Unlock()
	return p.AppendPipeline.AppendEntries(args, resp)
}

// respondWhenAcked answers f as soon as the follower has its last entry, or has refused one.
func (p *appendPipeline) respondWhenAcked(f *pendingAppend) error {
	p.inflight.mu.Lock()
	defer p.inflight.mu.Unlock()
	p.inflight.pending = append(p.inflight.pending, f)
	return p.deliverReady()
}

// deliverReady hands on the answers that there are. p.mu is held.
func (p *appendPipeline) deliverReady() error {
	for len(p.inflight.pending) > 0 {
		f := p.inflight.pending[0]
		switch last := f.args.Entries[len(f.args.Entries)-1].Index; {
		case last <= p.inflight.matchIndex:
			*f.resp = raft.AppendEntriesResponse{RPCHeader: f.args.RPCHeader, Term: f.args.Term, LastLog: p.inflight.matchIndex, Success: true}
		case p.inflight.rejection != nil:
			*f.resp = *p.inflight.rejection
		default:
			return nil
		}
		select {
		case p.responses <- f:
			p.inflight.pending = p.inflight.pending[1:]
		default: // Raft reads no answers any more
			return raft.ErrPipelineShutdown
		}
	}
	return nil
}

// forwardResponses hands answers on until Close.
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

// onResponse takes note of an answer, and reports whether that is all there is to do: whether Raft
// did not send the request.
func (p *appendPipeline) onResponse(f raft.AppendFuture) bool {
	p.inflight.mu.Lock()
	defer p.inflight.mu.Unlock()
	flight := p.inflight.requests[0]
	p.inflight.requests = p.inflight.requests[1:]
	p.inflight.bytes -= flight.size
	switch resp, entries := f.Response(), f.Request().Entries; {
	case p.inflight.rejection != nil:
	case f.Error() != nil:
		p.inflight.rejection = new(raft.AppendEntriesResponse) // as Raft sees it
	case !resp.Success || resp.Term > f.Request().Term:
		p.inflight.rejection = resp
	case len(entries) > 0:
		p.inflight.matchIndex = entries[len(entries)-1].Index
	}
	p.deliverReady() // an error is AppendEntries' to return
	return flight.parallel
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
