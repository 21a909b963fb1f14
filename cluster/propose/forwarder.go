// Package propose is the write path, with group commit in two stages. Each node's Forwarder batches
// its commands and sends them to the leader. The leader's Proposer merges the batches of all nodes
// into log entries. The leader's own writes take the same path.
//
// The next entry is collected while the previous one is in flight. With many concurrent writers, a
// batch also waits briefly for the next commands of the writers that were just answered. With few
// writers, a batch never waits to fill. A session numbers the commands, so each is applied at most
// once despite retries.
//
// # Decisions
//
// Between nearby nodes, at most one small entry is in flight, because each entry costs a sync on
// every node.
//
// With six or more callers, a batch waits up to 1 ms for those that were just answered, and a write
// waits up to 2 ms more at the leader (task.Window). This halves the messages and syncs. A fixed
// delay would slow a single client. Waiting twice as long would gain 4 % of lookups and 7 % of
// creates, but at a fixed rate the median create would take a quarter to a half longer.
//
// The leader tells a follower how long the commit and its disk took, in a call of its own kind
// (commit_times.go). A follower falls back to the plain call for a term whose leader refuses that
// kind, so the new kind needs no cluster version.
package propose

import (
	"context"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/phase"
)

const (
	// batchWindow is the longest time for which a batch waits for returning callers; see task.Window.
	batchWindow = time.Millisecond
	// batchItems and batchBytes bound one batch.
	batchItems = 512
	batchBytes = 1 << 20
	// queueItems and queueBytes bound the queue. Further commands are refused.
	queueItems = 16384
	queueBytes = 128 << 20
	// maxCommand is the API's largest request body plus room for the rest of a command.
	maxCommand = 33 << 20
	// overdueWait is how long a command must have waited before Overdue counts it.
	overdueWait = 5 * time.Second
)

// proposal is one command that waits for its result. done has capacity 1.
type proposal struct {
	item  fsm.Item
	start time.Time
	done  chan proposalResult
	trace string // the traceparent of a traced request, or ""
	// withdrawer ends when the client leaves. It is nil for a command that must be sent anyway.
	withdrawer context.Context

	queued time.Duration // the wait until its batch was complete; only the batch's sender uses it

	// The rest is guarded by the session's mutex.
	inflight     bool // sent to a leader and not answered yet
	maybeApplied bool // an earlier attempt had an unknown outcome
	abandoned    bool // the caller has stopped waiting
}

func (p *proposal) clientHasLeft() bool { return p.withdrawer != nil && p.withdrawer.Err() != nil }

// proposalResult is the outcome of a proposal.
type proposalResult struct {
	result fsm.Result
	err    error
	queued time.Duration
	times  commitTimes
}

// ForwarderConfig holds the dependencies of a Forwarder. All fields are required.
type ForwarderConfig struct {
	Logger   hclog.Logger
	Tasks    *task.Group
	Replica  *replica.Replica
	Raft     *localraft.Handle
	Leader   *leadership.Tracker
	RPC      *rpc.Transport
	Proposer *Proposer
	// Rand generates session IDs.
	Rand io.Reader
}

// Forwarder collects this node's commands into batches and sends them to the leader. It resends a
// command under the same sequence number until it has a result or times out.
type Forwarder struct {
	cfg         ForwarderConfig
	queue       chan *proposal
	queuedBytes atomic.Int64  // bytes in queue
	answered    atomic.Int64  // results delivered since the last batch began
	overdue     atomic.Uint64 // see Overdue
	window      task.Window   // used only by Run
	slots       *batchSlots
	idleSenders chan []*proposal // hands a batch to an idle sendBatches goroutine
	session     *session
	timedCalls  timedCalls
	timers      sync.Pool                    // stopped timers, because nearly every write needs one
	tracer      atomic.Pointer[phase.Tracer] // nil while tracing is off
}

// NewForwarder returns a Forwarder with a new session. It sends nothing until Run is called.
func NewForwarder(cfg ForwarderConfig) (*Forwarder, error) {
	s, err := newSession(cfg.Rand)
	if err != nil {
		return nil, err
	}
	return &Forwarder{
		cfg: cfg, queue: make(chan *proposal, queueItems), slots: newBatchSlots(),
		idleSenders: make(chan []*proposal), session: s,
	}, nil
}

// Propose sends c and waits for its outcome.
func (f *Forwarder) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	p, err := newProposal(c, time.Now())
	if err != nil {
		return fsm.Result{}, err
	}
	timeline := phase.Of(ctx)
	wait := timeline.Begin(phase.Forward)
	p.trace = wait.TraceParent()
	p.withdrawer = phase.Withdrawer(ctx)
	a := proposalResult{err: f.enqueue(p)}
	if a.err == nil {
		a = f.waitForResult(ctx, p)
	}
	a.account(timeline, wait, p.start)
	return a.result, a.err
}

// ProposeAll sends the commands and waits for the outcome of each. It encodes all of them before it
// queues the first, so that they usually share a batch.
func (f *Forwarder) ProposeAll(ctx context.Context, commands []fsm.Command) ([]fsm.Result, []error) {
	results, errs := make([]fsm.Result, len(commands)), make([]error, len(commands))
	proposals := make([]*proposal, len(commands))
	start := time.Now()
	for i, c := range commands {
		proposals[i], errs[i] = newProposal(c, start)
	}
	timeline := phase.Of(ctx)
	wait := timeline.Begin(phase.Forward)
	trace := wait.TraceParent() // only the first command carries it
	for i, p := range proposals {
		if errs[i] == nil {
			p.trace = trace
			trace = ""
			errs[i] = f.enqueue(p)
		}
	}
	var last proposalResult
	for i, p := range proposals {
		if errs[i] == nil {
			last = f.waitForResult(ctx, p)
			results[i], errs[i] = last.result, last.err
		}
	}
	last.account(timeline, wait, start)
	return results, errs
}

func newProposal(c fsm.Command, start time.Time) (*proposal, error) {
	k, body, err := fsm.EncodeCommand(c)
	if err != nil {
		return nil, err
	}
	if len(body) > maxCommand {
		return nil, fsm.Errorf(fsm.Invalid, "a command of %d bytes is too large", len(body))
	}
	return &proposal{item: fsm.Item{Kind: k, Body: body}, start: start, done: make(chan proposalResult, 1)}, nil
}

// waitForResult waits for the outcome of p. It checks the leader timeout itself, because p can be
// stuck in the queue behind batches with later deadlines. Timeouts count from the start of p, so
// the waits for the commands of one ProposeAll do not add up.
func (f *Forwarder) waitForResult(ctx context.Context, p *proposal) proposalResult {
	select {
	case a := <-p.done: // needs no timer
		return a
	default:
	}
	patience := f.cfg.Raft.Scale(leadership.WaitTimeout+leadership.DefaultProbeTimeout) - time.Since(p.start)
	t, reused := f.timers.Get().(*time.Timer)
	if reused {
		t.Reset(patience)
	} else {
		t = time.NewTimer(patience)
	}
	defer f.timers.Put(t)
	defer t.Stop()
	for {
		select {
		case a := <-p.done:
			return a
		case <-ctx.Done():
			return f.abandon(p, "not completed within the request's deadline")
		case <-f.cfg.Tasks.Done():
			return f.abandon(p, "this node is shutting down")
		case <-t.C:
		}
		if time.Since(p.start) > overdueWait {
			f.overdue.Add(1)
		}
		if time.Since(p.start) > rpc.RequestTimeout {
			return f.abandon(p, "not done within "+rpc.RequestTimeout.String())
		}
		if why := f.cfg.Leader.NoLeaderError(p.start); why != nil {
			return f.abandon(p, why.Error())
		}
		t.Reset(f.cfg.Raft.Scale(leadership.DefaultProbeTimeout))
	}
}

// Overdue returns a number that grows while a command has been waiting for five seconds or more.
func (f *Forwarder) Overdue() uint64 { return f.overdue.Load() }

func (f *Forwarder) enqueue(p *proposal) error {
	size := int64(len(p.item.Body))
	if f.queuedBytes.Add(size) <= queueBytes {
		select {
		case f.queue <- p:
			return nil
		default:
		}
	}
	f.queuedBytes.Add(-size)
	return fsm.Errorf(fsm.Unavailable, "this node is overloaded: too many commands are waiting")
}

// abandon stops waiting for p. The error is Unavailable if no leader can have accepted p, and
// OutcomeUnknown otherwise.
func (f *Forwarder) abandon(p *proposal, why string) proposalResult {
	if uncertain := f.session.abandon(p); uncertain {
		select {
		case a := <-p.done: // the result has just arrived
			return a
		default:
		}
		return proposalResult{err: outcomeUnknown(why)}
	}
	return proposalResult{err: fsm.Errorf(fsm.Unavailable, "%s", why)}
}

func outcomeUnknown(why string) error {
	return fsm.Errorf(fsm.OutcomeUnknown, "%s; whether the write was applied is unknown", why)
}

// Run collects and sends batches until the node closes.
func (f *Forwarder) Run() {
	for {
		var first *proposal
		select {
		case first = <-f.queue:
		case <-f.cfg.Tasks.Done():
			return
		}
		if !f.slots.acquire(f.cfg.Tasks.Done()) {
			return
		}
		runtime.Gosched() // let runnable callers join this batch
		batch := f.collectBatch(first)
		select {
		case f.idleSenders <- batch:
		default:
			f.cfg.Tasks.Go(func() { f.sendBatches(batch) })
		}
	}
}

// sendBatches sends one batch after another until the node closes. These goroutines are reused,
// because a new one would have to grow its stack for every batch.
func (f *Forwarder) sendBatches(batch []*proposal) {
	for {
		started := time.Now()
		for _, p := range batch {
			p.queued = started.Sub(p.start)
		}
		f.sendBatch(batch, fsm.SessionID{})
		f.slots.release(started)
		select {
		case batch = <-f.idleSenders:
		case <-f.cfg.Tasks.Done():
			return
		}
	}
}

// collectBatch takes proposals up to the limits of a batch.
func (f *Forwarder) collectBatch(first *proposal) []*proposal {
	answered := int(f.answered.Swap(0)) // these callers are likely to return with their next command
	f.window.Open(min(answered, minPipelinedItems), batchWindow)
	defer f.window.Close()
	batch := []*proposal{first}
	size := len(first.item.Body)
	for len(batch) < batchItems && size < batchBytes {
		moreExpected := len(f.queue) > 0 || f.window.Missing(len(batch)) > 0
		if !moreExpected {
			break
		}
		select {
		case p := <-f.queue:
			batch = append(batch, p)
			size += len(p.item.Body)
		case <-f.window.Expired():
			f.window.Close()
		}
	}
	f.queuedBytes.Add(-int64(size))
	return batch
}
