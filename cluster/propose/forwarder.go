package propose

import (
	"context"
	"io"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

const (
	// batchesInFlight is how many batches an edge has under way; meanwhile the next gathers. They
	// gather once more at the leader, where a batch costs a disk sync, so that many small ones here
	// do no harm, while a command that waits here, too, would wait twice.
	batchesInFlight = 16
	// batchItems and batchBytes bound one batch.
	batchItems = 512
	batchBytes = 1 << 20
	// queueItems and queueBytes bound what waits; beyond that the node refuses instead of growing.
	queueItems = 16384
	queueBytes = 128 << 20
	// maxCommand bounds one command: the API's largest body, and room for the rest.
	maxCommand = 33 << 20
)

// proposal is one command on its way. done has room for one answer.
type proposal struct {
	item  fsm.Item
	start time.Time
	done  chan proposalResult

	// The rest is guarded by the session's mutex.
	inflight     bool // handed to a leader, no answer yet
	maybeApplied bool // was handed to a leader without an answer, so that it may have been applied
	abandoned    bool // nobody waits for it any more
}

// proposalResult ends a proposal.
type proposalResult struct {
	result fsm.Result
	err    error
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

// forwarder is this node's side of group commit. Commands gather into batches, and are sent to
// whoever leads, again and again under the same number, until there is an answer or no
// more patience.
type Forwarder struct {
	cfg         ForwarderConfig
	queue       chan *proposal
	queuedBytes atomic.Int64 // bytes in queue
	batchSlots  chan struct{}
	idleSenders chan []*proposal // taken by a goroutine that has sent a batch before
	session     *session
}

// NewForwarder returns a Forwarder with a new session. It sends nothing until Run is called.
func NewForwarder(cfg ForwarderConfig) (*Forwarder, error) {
	s, err := newSession(cfg.Rand)
	if err != nil {
		return nil, err
	}
	return &Forwarder{
		cfg: cfg, queue: make(chan *proposal, queueItems), batchSlots: make(chan struct{}, batchesInFlight),
		idleSenders: make(chan []*proposal), session: s,
	}, nil
}

// Propose sends c and waits for its outcome.
func (e *Forwarder) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	k, body, err := fsm.EncodeCommand(c)
	if err != nil {
		return fsm.Result{}, err
	}
	if len(body) > maxCommand {
		return fsm.Result{}, fsm.Errorf(fsm.Invalid, "a command of %d bytes is too large", len(body))
	}
	p := &proposal{item: fsm.Item{Kind: k, Body: body}, start: time.Now(), done: make(chan proposalResult, 1)}
	if !e.enqueue(p) {
		return fsm.Result{}, fsm.Errorf(fsm.Unavailable, "this node is overloaded: too many commands wait")
	}
	return e.waitForResult(ctx, p)
}

// waitForResult waits for the outcome of p. It looks after the patience itself, too: without a
// leader, p can be stuck in the queue behind batches that wait longer, because they are younger.
func (e *Forwarder) waitForResult(ctx context.Context, p *proposal) (fsm.Result, error) {
	t := time.NewTimer(e.cfg.Raft.Scale(leadership.WaitTimeout + leadership.DefaultProbeTimeout))
	defer t.Stop()
	for {
		select {
		case a := <-p.done:
			return a.result, a.err
		case <-ctx.Done():
			return e.abandon(p, "not done within the request's deadline")
		case <-e.cfg.Tasks.Done():
			return e.abandon(p, "this node is shutting down")
		case <-t.C:
		}
		if time.Since(p.start) > rpc.RequestTimeout {
			return e.abandon(p, "not done within "+rpc.RequestTimeout.String())
		}
		if why := e.cfg.Leader.NoLeaderError(p.start); why != nil {
			return e.abandon(p, why.Error())
		}
		t.Reset(e.cfg.Raft.Scale(leadership.DefaultProbeTimeout))
	}
}

func (e *Forwarder) enqueue(p *proposal) bool {
	size := int64(len(p.item.Body))
	if e.queuedBytes.Add(size) > queueBytes {
		e.queuedBytes.Add(-size)
		return false
	}
	select {
	case e.queue <- p:
		return true
	default:
		e.queuedBytes.Add(-size)
		return false
	}
}

// abandon is what a caller does that waits no longer: its proposal is certainly not applied if no
// leader was ever given it, and never will be.
func (e *Forwarder) abandon(p *proposal, why string) (fsm.Result, error) {
	if uncertain := e.session.abandon(p); uncertain {
		select {
		case a := <-p.done: // the answer came at the same moment
			return a.result, a.err
		default:
		}
		return fsm.Result{}, outcomeUnknown(why)
	}
	return fsm.Result{}, fsm.Errorf(fsm.Unavailable, "%s", why)
}

func outcomeUnknown(why string) error {
	return fsm.Errorf(fsm.OutcomeUnknown, "%s; whether the write was applied is unknown", why)
}

// Run gathers and sends until the node closes.
func (e *Forwarder) Run() {
	for {
		var first *proposal
		select {
		case first = <-e.queue:
		case <-e.cfg.Tasks.Done():
			return
		}
		select {
		case e.batchSlots <- struct{}{}:
		case <-e.cfg.Tasks.Done():
			return
		}
		runtime.Gosched() // who is about to propose may join
		batch := e.collectBatch(first)
		select {
		case e.idleSenders <- batch:
		default:
			e.cfg.Tasks.Go(func() { e.sendBatches(batch) })
		}
	}
}

// sendBatches sends batches, one after the other, until the node closes. There are as many of
// it as batches were ever under way at once: a new goroutine for each would grow its stack anew.
func (e *Forwarder) sendBatches(batch []*proposal) {
	for {
		e.sendBatch(batch, fsm.SessionID{})
		<-e.batchSlots
		select {
		case batch = <-e.idleSenders:
		case <-e.cfg.Tasks.Done():
			return
		}
	}
}

// collectBatch takes what has queued up, within the bounds of a batch.
func (e *Forwarder) collectBatch(first *proposal) []*proposal {
	batch, size := []*proposal{first}, len(first.item.Body)
	for more := true; more && len(batch) < batchItems && size < batchBytes; {
		select {
		case p := <-e.queue:
			batch = append(batch, p)
			size += len(p.item.Body)
		default:
			more = false
		}
	}
	e.queuedBytes.Add(-int64(size))
	return batch
}
