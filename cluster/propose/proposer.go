package propose

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// entriesInFlight limits the leader's unfinished log entries. An entry with fewer than
	// minPipelinedItems commands waits for the previous one, because two small entries cost every
	// node two disk syncs instead of one. A larger entry is proposed at once, or the processors
	// would idle while all callers wait for the same entry. If a commit needs distant voters, up to
	// task.MaxOverlapping entries of any size follow each other at the intervals of task.Spacing.
	entriesInFlight   = 4
	minPipelinedItems = 96
	// entryWindow is the longest time for which an entry waits for returning callers; see task.Window.
	entryWindow = 2 * time.Millisecond
	// entryItems and entryBytes bound one log entry.
	entryItems = 1024
	entryBytes = 1 << 20
	// groupOverhead and itemOverhead estimate the encoded size without the command bodies.
	groupOverhead, itemOverhead = 40, 16
	// maxSubmissions bounds the leader's queue, in groups.
	maxSubmissions = 1024
	// enqueueTimeout bounds how long Raft may take to accept an entry.
	enqueueTimeout = 2 * time.Second
)

// ProposerConfig holds the dependencies of a Proposer. All fields are required.
type ProposerConfig struct {
	Tasks   *task.Group
	Replica *replica.Replica
	Raft    *localraft.Handle
	// Stamp returns the cluster time for an entry, or false if that time is not known yet.
	Stamp func() (token.Instant, bool)
	// CheckRoom returns rpc.ErrBusy or an rpc.RefusedError if the disks have no room for an entry of that size.
	CheckRoom func(size int) error
	// Distance returns the round trip to the nearest majority, or 0 if that majority is nearby.
	Distance func() time.Duration
}

// Proposer merges the groups of all forwarders into log entries. It runs on every node, and refuses
// submissions unless the node leads.
type Proposer struct {
	cfg           ProposerConfig
	queue         chan *submission
	inflight      chan inflightEntry // proposed, in order
	entryDone     chan struct{}      // signals that an entry has finished
	pauseRequests chan pauseRequest
}

// inflightEntry is a log entry that Raft has not finished yet.
type inflightEntry struct {
	batch  []*submission
	future raft.ApplyFuture
}

// submission is one group that waits for its results. done has capacity 1.
type submission struct {
	group fsm.Group
	size  int
	done  chan replica.ApplyResult
	// usesReserve exempts the group from ProposerConfig.CheckRoom.
	usesReserve bool
}

// NewProposer returns a Proposer. It proposes nothing until Start is called.
func NewProposer(cfg ProposerConfig) *Proposer {
	return &Proposer{
		cfg: cfg, queue: make(chan *submission, maxSubmissions), pauseRequests: make(chan pauseRequest),
		inflight: make(chan inflightEntry, task.MaxOverlapping), entryDone: make(chan struct{}, task.MaxOverlapping),
	}
}

// Start starts the goroutines of the proposer.
func (p *Proposer) Start() {
	p.cfg.Tasks.Go(func() { p.proposeEntries(p.propose) })
	go p.waitForEntries()
}

// submit replicates g and returns its results. After rpc.ErrNotLeader, rpc.ErrBusy or an
// rpc.RefusedError, g was not applied. After any other error the outcome is unknown.
func (p *Proposer) submit(ctx context.Context, g fsm.Group) ([]fsm.Result, error) {
	return p.await(ctx, &submission{group: g, usesReserve: isBareTick(g)})
}

// await queues s and waits for its results.
func (p *Proposer) await(ctx context.Context, s *submission) ([]fsm.Result, error) {
	s.done = make(chan replica.ApplyResult, 1)
	s.size = groupOverhead
	for _, it := range s.group.Items {
		s.size += len(it.Body) + itemOverhead
	}
	select {
	case p.queue <- s:
	default:
		return nil, rpc.ErrBusy
	}
	select {
	case o := <-s.done:
		return o.Results, o.Err
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-p.cfg.Tasks.Done():
		return nil, p.cfg.Tasks.Context().Err()
	}
}

// proposeEntries collects submissions and passes them to propose until the node closes.
func (p *Proposer) proposeEntries(propose func([]*submission) bool) {
	var next entryBatch
	var window task.Window
	var spacing <-chan time.Time // runs after an entry to distant voters
	spaced := false              // spacing has ended
	inflight := 0                // entries that Raft has not finished
	lastItems := 0               // commands in the previous entry
	for {
		in := p.queue
		if next.full() {
			in = nil
		}
		if next.isDue(inflight, &window, spaced) {
			window.Close()
			runtime.Gosched() // let runnable submitters join this entry
			next.addQueued(in)
			spacing, spaced = nil, false
			if propose(next.batch) {
				inflight++
			}
			if distance := p.cfg.Distance(); distance > 0 {
				spacing = time.After(task.Spacing(distance))
			}
			lastItems = next.items
			next = entryBatch{}
			continue
		}
		select {
		case s := <-in:
			next.add(s)
		case <-p.entryDone:
			inflight--
			window.Open(lastItems+next.items, entryWindow)
		case <-window.Expired():
			window.Close()
		case <-spacing:
			spaced = true
		case w := <-p.pauseRequests:
			inflight = p.servePause(w, inflight)
		case <-p.cfg.Tasks.Done():
			return
		}
	}
}

// entryBatch collects the submissions for the next entry.
type entryBatch struct {
	batch       []*submission
	items, size int
}

func (g *entryBatch) full() bool { return g.items >= entryItems || g.size >= entryBytes }

// isDue reports whether to propose the entry now, while inflight entries are unfinished. spaced
// means that the interval after an entry to distant voters has passed. See entriesInFlight.
func (g *entryBatch) isDue(inflight int, window *task.Window, spaced bool) bool {
	if len(g.batch) == 0 {
		return false
	}
	gathered := g.full() || window.Missing(g.items) == 0
	if inflight == 0 && gathered {
		return true
	}
	large := g.items >= minPipelinedItems
	if inflight < entriesInFlight && large {
		return true
	}
	return inflight < task.MaxOverlapping && spaced
}

func (g *entryBatch) add(s *submission) {
	g.batch = append(g.batch, s)
	g.items += len(s.group.Items)
	g.size += s.size
}

// addQueued adds queued submissions up to the limits of an entry.
func (g *entryBatch) addQueued(in <-chan *submission) {
	for !g.full() {
		select {
		case s := <-in:
			g.add(s)
		default:
			return
		}
	}
}

// waitForEntries delivers the results of in-flight entries in order, until the node closes. Raft
// can leave a future unanswered at shutdown, so this goroutine is not part of the task group.
func (p *Proposer) waitForEntries() {
	for {
		select {
		case f := <-p.inflight:
			err := f.future.Error()
			p.entryDone <- struct{}{} // never blocks: the capacity is task.MaxOverlapping
			p.deliverResults(f.batch, f.future, err)
		case <-p.cfg.Tasks.Done():
			return
		}
	}
}

// propose stamps an entry and passes it to Raft. It reports whether the entry is in flight.
func (p *Proposer) propose(batch []*submission) bool {
	r, err := p.cfg.Raft.Leading()
	at, known := p.cfg.Stamp()
	if err != nil || !known {
		respondAll(batch, replica.ApplyResult{Err: rpc.ErrNotLeader})
		return false
	}
	batch = p.admit(batch)
	if len(batch) == 0 {
		return false
	}
	e := fsm.Entry{At: at, Groups: make([]fsm.Group, len(batch))}
	size := 32
	for i, s := range batch {
		e.Groups[i] = s.group
		size += s.size
	}
	encoded := fsm.AppendEntry(make([]byte, 0, size), e)
	// The send never blocks: the capacity is task.MaxOverlapping.
	p.inflight <- inflightEntry{batch, r.Apply(encoded, enqueueTimeout)}
	return true
}

// admit refuses the submissions for which the disks have no room, and returns the others.
func (p *Proposer) admit(batch []*submission) []*submission {
	return slices.DeleteFunc(batch, func(s *submission) bool {
		if s.usesReserve {
			return false
		}
		err := p.cfg.CheckRoom(s.size)
		if err != nil {
			s.done <- replica.ApplyResult{Err: err}
		}
		return err != nil
	})
}

func (p *Proposer) deliverResults(batch []*submission, f raft.ApplyFuture, err error) {
	if err != nil {
		if errors.Is(err, raft.ErrNotLeader) {
			err = rpc.ErrNotLeader
		}
		respondAll(batch, replica.ApplyResult{Err: err})
		return
	}
	o, ok := f.Response().(replica.ApplyResult)
	if !ok || o.Err != nil {
		respondAll(batch, replica.ApplyResult{Err: fmt.Errorf("applying: %w", errors.Join(o.Err))})
		return
	}
	rest := o.Results
	for _, s := range batch {
		n := len(s.group.Items)
		if n > len(rest) {
			s.done <- replica.ApplyResult{Err: errors.New("fewer results than commands")}
			continue
		}
		s.done <- replica.ApplyResult{Results: rest[:n]}
		rest = rest[n:]
	}
}

func respondAll(batch []*submission, o replica.ApplyResult) {
	for _, s := range batch {
		s.done <- o
	}
}

// Apply proposes an internal command without a session or retries. This node must be the leader.
func (p *Proposer) Apply(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	return p.apply(ctx, c, false)
}

// BeginTerm commits the first entry of a term. It does so even on full disks, because reads wait
// for that entry.
func (p *Proposer) BeginTerm(ctx context.Context) error {
	_, err := p.apply(ctx, &fsm.Tick{}, true)
	return err
}

func (p *Proposer) apply(ctx context.Context, c fsm.Command, usesReserve bool) (fsm.Result, error) {
	k, body, err := fsm.EncodeCommand(c)
	if err != nil {
		return fsm.Result{}, err
	}
	g := fsm.Group{Items: []fsm.Item{{Kind: k, Body: body}}}
	rs, err := p.await(ctx, &submission{group: g, usesReserve: usesReserve})
	if err != nil {
		return fsm.Result{}, err
	}
	return rs[0], rs[0].Err()
}
