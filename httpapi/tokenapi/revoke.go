package tokenapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

func revokeToken(rq *request.Context) (*wire.Response, error) {
	id, err := tokenID(rq)
	if err != nil {
		return nil, err
	}
	if err := refuseLiveBatchToken(rq, id); err != nil {
		return nil, err
	}
	if err := rq.KeyResolver().RequireCurrentHash(id); err != nil {
		return nil, err
	}
	if _, err := rq.Tokens().BarAdoption(id); err != nil {
		return nil, err
	}
	rq.KeyResolver().WarnIfTokenSurvives(id)
	r, err := rq.Propose(rq.KeyResolver().RevocationOf(id))
	return showRevoked(rq, &r, err)
}

// withSurvivors wraps a handler that revokes one token. If the client asks for it, the response also
// says which credentials the revocation leaves alive.
func withSurvivors(revoke request.Handler) request.Handler {
	return func(rq *request.Context) (*wire.Response, error) {
		if !revocation.WantsSurvivors(rq) {
			return revoke(rq)
		}
		if err := rq.State.RequireBarrier(); err != nil {
			return nil, err
		}
		target := fsm.Target{Accessor: token.Accessor(rq.Fields.Text("accessor"))}
		if id := token.ID(rq.Fields.Text("token")); id != "" {
			target.Token = rq.KeyResolver().FindRevoked(id).Token
		}
		rec, _ := rq.Tokens().Find(target)
		rs, err := revoke(rq)
		if err == nil && rq.Outcome.RevokedTokens > 0 {
			revocation.AdviseOfTokenSurvivors(rq, rec.Accessor)
		}
		return rs, err
	}
}

// showRevoked reports the number of revoked tokens in a header, because Vault's response has no
// body.
func showRevoked(rq *request.Context, r *fsm.Result, err error) (*wire.Response, error) {
	rq.Outcome.RevokedTokens = r.Count
	return nil, err
}

func revokeSelf(rq *request.Context) (*wire.Response, error) {
	if rq.Caller.Type == token.Batch {
		return nil, errBatchRevoked
	}
	r, err := rq.Propose(rq.KeyResolver().RevocationOf(rq.Input.Token))
	return showRevoked(rq, &r, err)
}

func revokeAccessor(rq *request.Context) (*wire.Response, error) {
	a := rq.Fields.Text("accessor")
	if a == "" {
		return nil, apierror.ErrMissingAccessor
	}
	r, err := rq.Propose(&fsm.RevokeToken{Caller: rq.CommandCaller(), Target: fsm.Target{Accessor: token.Accessor(a)}})
	return showRevokedAccessor(rq, &r, err)
}

func showRevokedAccessor(rq *request.Context, r *fsm.Result, err error) (*wire.Response, error) {
	if err == nil && r.Count == 0 {
		rq.Warn("No token found with this accessor")
	}
	return showRevoked(rq, r, err)
}

func revokeOrphan(rq *request.Context) (*wire.Response, error) {
	id, err := tokenID(rq)
	if err != nil {
		return nil, err
	}
	if err := refuseLiveBatchToken(rq, id); err != nil {
		return nil, err
	}
	if err := rq.KeyResolver().RequireCurrentHash(id); err != nil {
		return nil, err
	}
	barred, err := rq.Tokens().BarAdoption(id)
	if err != nil {
		return nil, err
	}
	if barred { // a token of the old server has no children here
		r, err := rq.Propose(rq.KeyResolver().RevocationOf(id))
		return showRevoked(rq, &r, err)
	}
	found := rq.KeyResolver().FindRevoked(id)
	if found.Replaced != nil {
		return nil, errPreviousKeyOrphans
	}
	if err := settleChildren(rq, rq.KeyResolver().TokenHash(id)); err != nil {
		return nil, err
	}
	target := fsm.Target{Token: rq.KeyResolver().TokenHash(id), Lineage: found.Lineage}
	r, err := rq.Propose(&fsm.RevokeOrphan{Caller: rq.CommandCaller(), Target: target})
	return showRevokedOrphan(rq, &r, err)
}

func showRevokedOrphan(rq *request.Context, r *fsm.Result, err error) (*wire.Response, error) {
	if r.Code == fsm.NotFound && rq.Node.OffersUndo() { // an undo must not bring the missing token back
		rq.Undo().NoteArchivedRevocation()
	}
	return showRevoked(rq, r, asInvalid(err))
}

// tokenTargets is the dry run of revokeToken.
func tokenTargets(rq *request.Context) (fsm.RevocationTargets, error) {
	id, err := tokenID(rq)
	if err != nil {
		return fsm.RevocationTargets{}, err
	}
	if rq.KeyResolver().WarnIfTokenSurvives(id) {
		return fsm.RevocationTargets{}, nil
	}
	rec, _ := rq.Tokens().Find(fsm.Target{Token: rq.KeyResolver().FindRevoked(id).Token})
	return fsm.RevocationTargets{Accessor: rec.Accessor}, refuseLiveBatchToken(rq, id)
}

// selfTargets is the dry run of revokeSelf.
func selfTargets(rq *request.Context) (fsm.RevocationTargets, error) {
	if rq.Caller.Type == token.Batch {
		return fsm.RevocationTargets{}, errBatchRevoked
	}
	if rq.KeyResolver().WarnIfTokenSurvives(rq.Input.Token) {
		return fsm.RevocationTargets{}, nil
	}
	return fsm.RevocationTargets{Accessor: rq.Caller.Accessor}, nil
}

// accessorTargets is the dry run of revokeAccessor.
func accessorTargets(rq *request.Context) (fsm.RevocationTargets, error) {
	rec, err := rq.Tokens().FindAccessor()
	if err == apierror.ErrInvalidAccessor {
		rq.Warn("No token found with this accessor")
		return fsm.RevocationTargets{}, nil
	}
	return fsm.RevocationTargets{Accessor: rec.Accessor}, err
}

// orphanTargets is the dry run of revokeOrphan.
func orphanTargets(rq *request.Context) (fsm.RevocationTargets, error) {
	targets, err := tokenTargets(rq)
	if err == nil && targets.Accessor == "" {
		return targets, apierror.BadRequest("token to revoke not found")
	}
	targets.KeepChildren = true
	return targets, err
}
