package request

import (
	"context"
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/wire"
)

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
	p := proposal{rq: rq, command: c}
	r, err := p.run()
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
	rs, err := rq.Responder().Prerender(rs)
	if err != nil {
		return nil, err
	}
	if err := rq.Commit(c); err != nil {
		return nil, err
	}
	return rs, nil
}

// ProposeFirstStep replicates the first command of a request that needs two. It charges nothing and
// does not decide the request; the second command does both.
func (rq *Context) ProposeFirstStep(c fsm.Command) (fsm.Result, error) {
	if err := rq.checkScope(c); err != nil {
		return fsm.Result{}, err
	}
	p := proposal{rq: rq, command: c}
	return p.runFirstStep()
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

// checkScope refuses a command of the cluster unless the route belongs to the cluster too. The error
// is internal, because only a mistake in the declaration of the route causes it.
func (rq *Context) checkScope(c fsm.Command) error {
	if rq.ofCluster || fsm.IsScoped(c) {
		return nil
	}
	return fmt.Errorf("a scoped route has proposed %T, which belongs to the cluster", c)
}

var errReservedName = apierror.BadRequest("names and paths that start with %q are reserved for namespaces", namespace.Mark)

// confine returns the command that applies c in the namespace of the request. Every command of a request passes
// through here.
func (rq *Context) confine(c fsm.Command) (fsm.Command, error) {
	if rq.InRoot() {
		if !rq.ofCluster && !fsm.NamesOnlyRoot(c) {
			return nil, errReservedName
		}
		return c, nil
	}
	if named, ok := c.(*fsm.ForRequest); ok { // ForRequest must stay the outermost wrapper
		confined, err := rq.confine(named.Wrapped())
		if err != nil {
			return nil, err
		}
		outer, err := fsm.NewForRequest(named.Request, confined)
		outer.Note = named.Note
		return outer, err
	}
	confined, err := fsm.NewInNamespace(rq.Namespace.ID, c)
	if err != nil {
		rq.Node.Log.Debug("refused a command outside of the root namespace", "error", err)
		return nil, rq.RequireRoot("this change")
	}
	if rt := rq.Auth.route; rq.removesAccess(rt) && rt.Entrance.HasCaller() {
		confined.Guardian = rq.Caller.Namespace()
	}
	return confined, nil
}
