package tokenapi

import (
	"errors"
	"net/http"
	"path"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	tokenField    = engine.Fields{"token": engine.Text}
	accessorField = engine.Fields{"accessor": engine.Text}
)

func lookupSelf(rq *request.Context) (*wire.Response, error) {
	return showCaller(rq, rq.Input.Token), nil
}

func lookupToken(rq *request.Context) (*wire.Response, error) {
	id, err := tokenID(rq)
	switch {
	case errors.Is(err, errMissingTokenID), err == nil && id == rq.Input.Token:
		return lookupSelf(rq)
	case errors.Is(err, errMistypedField):
		return nil, apierror.New(http.StatusForbidden, "bad token: "+request.MistypedKey)
	case err != nil:
		return nil, err
	}
	t, err := rq.Tokens().Inspect(id, "")
	switch {
	case err != nil:
		return nil, err
	case t == nil:
		return nil, apierror.New(http.StatusForbidden, "bad token")
	case t.InDoubt:
		return nil, request.ErrInDoubt
	}
	return showLookup(rq, &t.Record, id, t.Status), nil
}

func lookupAccessor(rq *request.Context) (*wire.Response, error) {
	accessor := token.Accessor(rq.Fields.Text("accessor"))
	switch accessor {
	case "":
		return nil, apierror.ErrMissingAccessor
	case rq.Caller.Accessor:
		return showCaller(rq, ""), nil
	}
	t, err := rq.Tokens().Inspect("", accessor)
	switch {
	case err != nil:
		return nil, err
	case t == nil:
		return nil, apierror.ErrInvalidAccessor
	}
	return showLookup(rq, &t.Record, "", t.Status), nil
}

func listAccessors(rq *request.Context) (*wire.Response, error) {
	f, err := rq.Scope().Freeze()
	if err != nil {
		return nil, err
	}
	return wire.List(f.Accessors(rq.State.Now), "token")
}

// showCaller describes the caller. With an Idempotency-Key, the response depends only on the
// caller's record, so that a replay can render it from the result of the charge.
func showCaller(rq *request.Context, id token.ID) *wire.Response {
	if rq.Idempotency != nil {
		rq.Idempotency.Memo.ShowsCaller = true
		return showLookup(rq, &rq.Caller, id, fsm.TokenStatus{Budgets: rq.Auth.Status.Budgets})
	}
	return showLookup(rq, &rq.Caller, id, rq.Auth.Status)
}

func showLookup(rq *request.Context, rec *token.Record, id token.ID, status fsm.TokenStatus) *wire.Response {
	rq.KeyResolver().LimitToKey(rec, id, &status) // the charge of a use has replaced the record
	d := wire.NewTokenData(rq.Clock().Calendar(), rec, id, rq.State.Now)
	d.NamespacePath = rq.Names().PathOf(rec.Namespace())
	rq.KeyResolver().ShowRotation(d, status.Rotation)
	d.IdentityPolicies = rq.Entities().ShownPolicies(rec)
	d.Limits = rq.Node.ShownLimits(rec)
	d.Budget = wire.NewBudget(status.Budgets)
	if rec.IsCollected() {
		d.Approval = showApproval(rq, rec)
	}
	if status.Entity != identity.Active {
		rq.Warn("%s", status.Explain())
	}
	if status.LastUsed != 0 {
		d.LastUsed = rq.Clock().Time(status.LastUsed)
	}
	d.Locks = fsm.LockNames(status.Locks)
	for _, l := range status.Locks {
		rq.Warn("%s", l.Explain())
	}
	return &wire.Response{Data: d, MountType: "token"}
}

// showApproval names the offer and the approvers of a collected token.
func showApproval(rq *request.Context, rec *token.Record) *wire.TokenApproval {
	approval := &wire.TokenApproval{Offer: path.Base(rec.Path)}
	rq.Scope().View(func(v fsm.ScopeView) {
		for _, id := range rec.Approvers() {
			e, _ := v.Identities().OfToken(id)
			approver := wire.Approver{EntityID: id, EntityName: e.Name, Accounts: []string{}}
			for alias := range e.Aliases.All {
				approver.Accounts = append(approver.Accounts, alias.Name)
			}
			approval.Approvers = append(approval.Approvers, approver)
		}
	})
	return approval
}
