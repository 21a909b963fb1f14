package combinedapi

import (
	"context"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/phase"
)

// maxGathering is how long commands wait for the other parts. A part may be waiting for a slow audit
// device, or for a slot that one of those commands holds.
const maxGathering = 5 * time.Millisecond

// commandBatch gathers the first command of each part, and proposes them together. Otherwise they
// would spread over several log entries, and the response would wait for the last of these.
type commandBatch struct {
	cluster  request.Cluster
	complete chan struct{} // closed when no part is missing

	mu       sync.Mutex
	missing  int // parts that have neither added a command nor finished
	commands []fsm.Command
	sent     bool

	answered sync.WaitGroup // guards results and errs
	results  []fsm.Result
	errs     []error
}

func newCommandBatch(cluster request.Cluster, parts int) *commandBatch {
	return &commandBatch{cluster: cluster, missing: parts, complete: make(chan struct{})}
}

// propose is Cluster.Propose for a part. A command goes alone if the batch has left, or if it needs a
// deadline or a scan of its own. The part with the first command sends the batch.
func (b *commandBatch) propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	batches := b.cluster.Batches()
	if batches == nil || ctx.Done() != nil || fsm.PreselectionOf(c) != "" {
		return b.cluster.Propose(ctx, c)
	}
	i, ok := b.add(c)
	if !ok {
		return b.cluster.Propose(ctx, c)
	}
	if i == 0 {
		b.send(ctx, batches)
	} else {
		defer phase.Begin(ctx, phase.Commit).End() // only the sender learns how the time divides
	}
	b.answered.Wait()
	if b.results == nil { // send has panicked
		return fsm.Result{}, fsm.Errorf(fsm.OutcomeUnknown, "internal error; whether the write was applied is unknown")
	}
	return b.results[i], b.errs[i]
}

// add returns the position of c, or false if the batch has left.
func (b *commandBatch) add(c fsm.Command) (int, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sent {
		return 0, false
	}
	if b.commands == nil {
		b.commands = make([]fsm.Command, 0, b.missing)
		b.answered.Add(1)
	}
	b.commands = append(b.commands, c)
	b.countPartLocked()
	return len(b.commands) - 1, true
}

// finishPart records that a part has its response. A part with a command in the batch counts a second
// time, but only after the batch has left.
func (b *commandBatch) finishPart() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.countPartLocked()
}

func (b *commandBatch) countPartLocked() {
	if b.missing--; b.missing == 0 {
		close(b.complete)
	}
}

func (b *commandBatch) send(ctx context.Context, batches request.BatchProposer) {
	defer b.answered.Done()
	select {
	case <-b.complete:
	case <-time.After(maxGathering):
	}
	b.mu.Lock()
	b.sent = true
	b.mu.Unlock()
	b.results, b.errs = batches.ProposeAll(ctx, b.commands)
}
