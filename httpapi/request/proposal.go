package request

import (
	"cmp"
	"context"
	"errors"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/internal/phase"
)

// proposal is one command of a request on its way into the log. Each attach method wraps the command
// in another command, so that a single log entry holds both the effect and the data that must be
// stored with it.
type proposal struct {
	rq      *Context
	command fsm.Command      // with the attachments so far
	bare    fsm.Command      // as the handler has built it; set by classify
	ends    destruction      // what bare ends, such as tokens
	wrapped *wrappedResponse // nil unless the command stores the response
}

// run replicates the command that decides the request, with all attachments.
func (p *proposal) run() (fsm.Result, error) {
	if err := p.prepare(); err != nil {
		return fsm.Result{}, err
	}
	rq := p.rq
	r, err := p.replicate()
	switch {
	case err != nil:
		return r, err
	case r.Stale:
		return r, apierror.ErrStale
	}
	if err := cmp.Or(rq.Meter().budgetError(&r), rq.Meter().namespaceLimitError(&r)); err != nil {
		rq.Outcome.Decided = true
		return r, err
	}
	if rq.Idempotency != nil {
		if err := rq.Idempotency.KeyError(&r); err != nil {
			rq.Outcome.Decided = !errors.Is(err, apierror.ErrStale)
			return r, err
		}
	}
	rq.Outcome.Decided = true
	rq.Outcome.Index = r.Index
	rq.Undo().decideOffer(p.command, p.ends, &r)
	if p.wrapped != nil {
		p.wrapped.info.CreationTime = rq.Clock().Time(r.At)
	}
	return r, r.Err()
}

// prepare checks that the caller can pay, and adds the attachments from the innermost to the outermost.
func (p *proposal) prepare() (err error) {
	if err := p.rq.Meter().checkCommandCost(p.command); err != nil {
		return err
	}
	if err := p.rq.Wrapper().pay(p.command); err != nil {
		return err
	}
	p.classify()
	if err := p.attachBatchToken(); err != nil {
		return err
	}
	if err := p.attachIdempotencyKey(); err != nil {
		return err
	}
	if p.command, p.wrapped, err = p.rq.Wrapper().attachTo(p.command); err != nil {
		return err
	}
	return p.attachRequestID()
}

// runFirstStep replicates a command that does not decide the request, and so does not store its response.
func (p *proposal) runFirstStep() (fsm.Result, error) {
	rq := p.rq
	if err := rq.Meter().checkCommandCost(p.command); err != nil {
		return fsm.Result{}, err
	}
	p.classify()
	if err := p.attachBatchToken(); err != nil {
		return fsm.Result{}, err
	}
	if err := p.attachRequestID(); err != nil {
		return fsm.Result{}, err
	}
	r, err := p.replicateWithinBudget()
	switch {
	case err != nil:
		return r, err
	case r.Stale:
		return r, apierror.ErrStale
	}
	rq.Undo().decideOffer(p.command, p.ends, &r)
	return r, cmp.Or(rq.Meter().budgetError(&r), rq.Meter().namespaceLimitError(&r), r.Err())
}

// classify records the bare command and what it ends. It must run before the attach methods, whose
// wrappers hide the type of the command.
func (p *proposal) classify() {
	p.bare = p.command
	p.ends = p.rq.Undo().destructionOf(p.bare)
}

// attachBatchToken attaches the caller if it is a batch token.
func (p *proposal) attachBatchToken() (err error) {
	rq := p.rq
	if rq.Caller.Type != token.Batch {
		return nil
	}
	err = rq.BatchTokens().openCaller() // an authorization check has not kept the content of its token
	if rq.Auth.batch == nil {
		return cmp.Or(err, apierror.ErrStale)
	}
	p.command, err = fsm.NewByBatch(rq.Auth.batch, p.command)
	return err
}

// attachIdempotencyKey attaches the key and the sealed memo, if the request has a key.
func (p *proposal) attachIdempotencyKey() error {
	k := p.rq.Idempotency
	if k == nil {
		return nil
	}
	k.Memo.Warnings = p.rq.Warnings
	k.Memo.Ignored = p.rq.IgnoredFields
	k.Memo.Replaced = p.rq.OverriddenFields
	sealed, err := k.SealMemo()
	if err != nil {
		return err
	}
	p.command, err = fsm.NewOnce(k.Key, k.Digest, sealed, p.command)
	return err
}

// attachRequestID attaches the ID of the request if the log must have it. The audit records of dead
// tokens name the ID, and an undo or a restore finds the request by it.
func (p *proposal) attachRequestID() error {
	rq := p.rq
	undoable := p.ends.subject != 0 && rq.Node.OffersUndo()
	if !undoable && !p.auditNeedsRequestID() {
		return nil
	}
	named, err := fsm.NewForRequest(rq.ID(), p.command)
	if err != nil {
		return err
	}
	if undoable {
		named.Note = rq.Undo().journalNote(p.ends)
	}
	p.command = named
	return nil
}

// auditNeedsRequestID reports whether a later audit record may have to name this request.
func (p *proposal) auditNeedsRequestID() bool {
	return p.rq.IsAudited() && (fsm.RevokesOtherTokens(p.bare) || p.rq.Node.Archives())
}

// replicate proposes the command as it is. A wait that ends early leaves the outcome unknown.
func (p *proposal) replicate() (fsm.Result, error) {
	r, err := p.replicateWithinBudget()
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		err = fsm.Errorf(fsm.OutcomeUnknown, "no answer in time: whether the write was applied is unknown")
	}
	return r, err
}

// replicateWithinBudget proposes the command in the namespace of the request. Revoked tokens count
// against their budgets until they are audited and reclaimed. If the command is refused for lack of
// room, the request therefore waits for the reclamation, and proposes once more. A client that has
// just revoked tokens can thus create new ones.
func (p *proposal) replicateWithinBudget() (fsm.Result, error) {
	rq := p.rq
	c, err := rq.confine(p.command)
	if err != nil {
		return fsm.Result{}, err
	}
	if rq.Pacer().countedForNamespace && fsm.PreselectionOf(c) != "" { // every node scans the tokens
		endTurn, err := rq.Pacer().AwaitCPU(rq.Ctx, engine.ShortWork)
		if err != nil {
			return fsm.Result{}, err
		}
		defer endTurn()
	}
	rq.Pacer().EndTurn()
	r, err := p.proposer().Propose(p.context(), c)
	if err == nil && p.gainsRoom(&r) {
		r, err = rq.Node.store.Propose(p.context(), c)
	}
	rq.Node.ownWrites.note(r.Index, rq.rareWrite)
	if err == nil && r.OverBudget() {
		rq.Node.memoryRefusals.Add(1)
		r.Message += rq.Node.adviseOfRetained("")
	}
	return r, err
}

// gainsRoom reports whether r is a refusal for lack of room, and the room has become free after a
// short wait. The exhausted limit can be the memory budget, a token budget, or a limit of a
// namespace.
func (p *proposal) gainsRoom(r *fsm.Result) bool {
	rq := p.rq
	if r.OverBudget() && rq.Node.waitForRoom(rq.Ctx, r.Index) {
		return true
	}
	return rq.Meter().budgetGainsRoom(r) || rq.Meter().namespaceGainsRoom(r)
}

// proposer replicates commands; see Store.Propose.
type proposer interface {
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
}

// proposer returns the store, or the Part that proposes together with the rest of its combined request.
func (p *proposal) proposer() proposer {
	if part, ok := p.rq.Input.Part.(proposer); ok {
		return part
	}
	return p.rq.Node.store
}

// context returns the context for the command. The client may withdraw a command that waits for a leader,
// unless the request has no caller, may already have had an effect, or only ends access.
func (p *proposal) context() context.Context {
	rq := p.rq
	timeline, isPlain := rq.Ctx.(*phase.Timeline)
	rt := rq.Auth.route
	if !isPlain || rt == nil {
		return rq.Ctx
	}
	hadEffect := rq.Outcome.Decided || rq.Outbound().HasCalledOut()
	if hadEffect || rq.OnlyRemovesAccess(rt) {
		return rq.Ctx
	}
	return timeline.Withdrawable()
}
