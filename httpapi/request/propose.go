package request

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/phase"
)

// proposer replicates commands; see Store.Propose.
type proposer interface {
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
}

// proposer returns the store, or the Part that proposes together with the rest of its combined request.
func (rq *Context) proposer() proposer {
	if part, ok := rq.Input.Part.(proposer); ok {
		return part
	}
	return rq.Node.store
}

// writeCtx returns the context for a command of the request. Its client may withdraw the command while that waits for a
// leader, unless the request has no caller, only ends access, or may already have had an effect.
func (rq *Context) writeCtx() context.Context {
	timeline, isPlain := rq.Ctx.(*phase.Timeline)
	rt, hadEffect := rq.Auth.route, rq.Outcome.Decided || rq.HasCalledOut()
	if !isPlain || rt == nil || hadEffect || rq.OnlyRemovesAccess(rt) {
		return rq.Ctx
	}
	return timeline.Withdrawable()
}

// CommandCaller returns the Caller field for a command. It omits a batch token, which Propose
// attaches separately.
func (rq *Context) CommandCaller() fsm.Caller {
	if rq.Caller.Type == token.Batch {
		return fsm.Caller{Epoch: rq.State.Epoch}
	}
	return fsm.Caller{Token: rq.Caller.Hash, Epoch: rq.State.Epoch}
}

// Propose replicates the request's command together with its batch token, idempotency key and
// wrapped response. It returns a refusal by apply as an error. Handlers must pass apierror.ErrStale
// on, so that the pipeline starts over.
func (rq *Context) Propose(c fsm.Command) (fsm.Result, error) {
	if err := rq.checkScope(c); err != nil {
		return fsm.Result{}, err
	}
	var passOn func()
	if rq.Node.Adopter != nil && rq.InRoot() {
		passOn = rq.Node.Adopter.PrepareRevocation(rq, c, rq.Auth.adopted)
	}
	r, err := rq.proposeWithAttachments(c)
	if err == nil && passOn != nil {
		passOn()
	}
	return r, err
}

// Commit is Propose for a handler that does not need the result.
func (rq *Context) Commit(c fsm.Command) error {
	_, err := rq.Propose(c)
	return err
}

// CommitAndRespond commits a command whose response is known beforehand. The response is prerendered,
// so the command stores it for a retry or in a wrapping token.
func (rq *Context) CommitAndRespond(c fsm.Command, rs *wire.Response) (*wire.Response, error) {
	rs, err := rq.Prerender(rs)
	if err != nil {
		return nil, err
	}
	if err := rq.Commit(c); err != nil {
		return nil, err
	}
	return rs, nil
}

func (rq *Context) proposeWithAttachments(c fsm.Command) (fsm.Result, error) {
	if err := rq.Meter().checkCommandCost(c); err != nil {
		return fsm.Result{}, err
	}
	if err := rq.Wrapper().pay(c); err != nil {
		return fsm.Result{}, err
	}
	inner, ends := c, rq.destructionOf(c)
	c, err := rq.withBatchToken(c)
	if err != nil {
		return fsm.Result{}, err
	}
	if rq.Idempotency != nil {
		if c, err = rq.withIdempotencyKey(c); err != nil {
			return fsm.Result{}, err
		}
	}
	c, wrapped, err := rq.Wrapper().attachTo(c)
	if err != nil {
		return fsm.Result{}, err
	}
	if c, err = rq.withRequestID(c, inner, ends); err != nil {
		return fsm.Result{}, err
	}
	r, err := rq.proposeAsIs(c)
	switch {
	case err != nil:
		return r, err
	case r.Stale:
		return r, apierror.ErrStale
	}
	if err := cmp.Or(rq.Meter().budgetError(&r), rq.Node.namespaceLimitError(&r)); err != nil {
		rq.Outcome.Decided = true
		return r, err
	}
	if rq.Idempotency != nil {
		if err := rq.Idempotency.KeyError(&r); err != nil {
			rq.Outcome.Decided = !errors.Is(err, apierror.ErrStale)
			return r, err
		}
	}
	rq.Outcome.Decided, rq.Outcome.Index = true, r.Index
	rq.offerUndo(c, ends, &r)
	if wrapped != nil {
		wrapped.info.CreationTime = rq.Time(r.At)
	}
	return r, r.Err()
}

// ProposeFirstStep replicates the first command of a request that needs two. It charges nothing and
// does not decide the request; the second command does both.
func (rq *Context) ProposeFirstStep(c fsm.Command) (fsm.Result, error) {
	if err := rq.checkScope(c); err != nil {
		return fsm.Result{}, err
	}
	if err := rq.Meter().checkCommandCost(c); err != nil {
		return fsm.Result{}, err
	}
	inner, ends := c, rq.destructionOf(c)
	c, err := rq.withBatchToken(c)
	if err == nil {
		c, err = rq.withRequestID(c, inner, ends)
	}
	if err != nil {
		return fsm.Result{}, err
	}
	r, err := rq.proposeWithinBudget(c)
	switch {
	case err != nil:
		return r, err
	case r.Stale:
		return r, apierror.ErrStale
	}
	rq.offerUndo(c, ends, &r)
	return r, cmp.Or(rq.Meter().budgetError(&r), rq.Node.namespaceLimitError(&r), r.Err())
}

// proposeAsIs replicates c without attachments.
func (rq *Context) proposeAsIs(c fsm.Command) (fsm.Result, error) {
	r, err := rq.proposeWithinBudget(c)
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		err = fsm.Errorf(fsm.OutcomeUnknown, "no answer in time: whether the write was applied is unknown")
	}
	return r, err
}

// withBatchToken attaches the caller to c if it is a batch token.
func (rq *Context) withBatchToken(c fsm.Command) (fsm.Command, error) {
	if rq.Caller.Type != token.Batch {
		return c, nil
	}
	// An authorization check has not kept the content of its token.
	if err := rq.BatchTokens().openCaller(); rq.Auth.batch == nil {
		return nil, cmp.Or(err, apierror.ErrStale)
	}
	return fsm.NewByBatch(rq.Auth.batch, c)
}

// withIdempotencyKey attaches the idempotency key and the sealed memo to c.
func (rq *Context) withIdempotencyKey(c fsm.Command) (fsm.Command, error) {
	k := rq.Idempotency
	k.Memo.Warnings, k.Memo.Ignored, k.Memo.Replaced = rq.Outcome.Warnings, rq.Outcome.IgnoredFields,
		rq.Outcome.OverriddenFields
	sealed, err := k.SealMemo()
	if err != nil {
		return nil, err
	}
	return fsm.NewOnce(k.Key, k.Digest, sealed, c)
}

// ProposeAside replicates a command that supports the request, such as a clean-up. It has no attachments,
// and does not decide the request. A refusal by apply is in the result.
func (rq *Context) ProposeAside(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if err := rq.checkScope(c); err != nil {
		return fsm.Result{}, err
	}
	c, err := rq.confine(c)
	if err != nil {
		return fsm.Result{}, err
	}
	return rq.Node.store.Propose(ctx, c)
}

// checkScope refuses a command of the cluster unless the route belongs to the cluster too. The error is
// internal, because only a wrong declaration causes it.
func (rq *Context) checkScope(c fsm.Command) error {
	if rq.ofCluster || fsm.IsScoped(c) {
		return nil
	}
	return fmt.Errorf("a scoped route has proposed %T, which belongs to the cluster", c)
}
