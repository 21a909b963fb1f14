package request

import (
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Adopter brings the tokens of an old server into the cluster during a migration.
type Adopter interface {
	// Adopt reports whether the local replica has the token afterwards. It returns an error if the
	// old server could not be asked.
	Adopt(rq *Context, id token.ID) (bool, error)
	// Renew passes the renewal of an adopted token on to the old server. It ignores other tokens.
	Renew(rq *Context, accessor token.Accessor, increment time.Duration) error
	// Bar prevents the adoption of a token that the cluster lacks. It does not need the old server.
	Bar(rq *Context, id token.ID) error
	// BarCaller is Bar for the request's own token, which nobody has verified. It returns cause, the
	// error of Adopt, if there are too many such requests.
	BarCaller(rq *Context, cause error) error
	// PrepareRevocation is called before the command c of a request is proposed. If c may revoke
	// tokens of the old server, it returns passOn, to be called after c has succeeded. passOn
	// repeats the revocation at the old server, and warns of what is left there. unknown is the
	// last ID that the request has adopted or barred.
	PrepareRevocation(rq *Context, c fsm.Command, unknown token.ID) (passOn func())
	// Logins returns the old server for the login method of a request.
	Logins(rq *Context) engine.OldServer
}

// adoptUnknown tries to adopt a token that the local replica lacks. Before a read barrier it does
// nothing, because the token may be a new one of this cluster.
func (ts Tokens) adoptUnknown(id token.ID) (bool, error) {
	rq := ts.rq
	mayAdopt := rq.Node.Adopter != nil && rq.InRoot() && rq.State.BarrierPassed
	if !mayAdopt || id == "" || id == rq.Auth.adopted {
		return false, nil
	}
	adopted, err := rq.Node.Adopter.Adopt(rq, id)
	rq.Auth.adoptionFailed = err != nil
	if adopted {
		rq.Auth.adopted = id
	}
	return adopted, err
}

// RevokesUnadoptedCaller reports whether a request to rt would revoke the caller's token, whose
// adoption has just failed.
func (ts Tokens) RevokesUnadoptedCaller(rt *Route) bool {
	return ts.rq.Auth.adoptionFailed && ts.rq.RevokesCaller(rt)
}

// BarAdoption must be called before the revocation of id. If the cluster lacks that token, it
// prevents its adoption, and reports whether the token could have been adopted now.
func (ts Tokens) BarAdoption(id token.ID) (barred bool, err error) {
	rq := ts.rq
	var state fsm.Adoptions
	rq.Scope().View(func(v fsm.ScopeView) { state = v.Adoptions() })
	if !state.Configured() || IsBatchToken(id) || ts.IsLive(string(id)) {
		return false, nil
	}
	if !rq.State.BarrierPassed {
		return false, apierror.ErrStale
	}
	rq.Auth.adopted = id // this request does not ask the old server again
	return state.Active(rq.State.Now), rq.Node.Adopter.Bar(rq, id)
}

// InMigration reports whether the cluster remembers revocations for the tokens of an old server.
func (ts Tokens) InMigration() (remembers bool) {
	ts.rq.Scope().View(func(v fsm.ScopeView) {
		remembers = v.Adoptions().Configured() && v.ClusterVersion() >= fsm.MigrationVersion
	})
	return remembers
}

// BarOriginal prevents the adoption of the token with the hash h. It must be called before the
// creation of a token with a chosen ID. The old server may have a token with the same ID, whose
// adoption would make the ID work again after its revocation.
func (ts Tokens) BarOriginal(h token.Hash) error {
	if !ts.InMigration() {
		return nil
	}
	if _, err := ts.rq.Node.store.Propose(ts.rq.Ctx, fsm.NewAdoptionBar(h)); err != nil {
		return fsm.Errorf(fsm.Unavailable, "the token was not created: %v", err)
	}
	return nil
}
