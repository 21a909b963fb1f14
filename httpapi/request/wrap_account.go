package request

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/token"
)

// countsFor returns the holder for which the wrapping token of this request counts, zero below
// fsm.CreatorVersion. It must not be called inside a view.
func (w Wrapper) countsFor() fsm.WrapHolder {
	rq := w.rq
	if rq.Caller.Hash.IsZero() || !rq.Node.SupportsVersion(fsm.CreatorVersion) {
		return fsm.WrapHolder{}
	}
	h := fsm.WrapHolder{Login: rq.Caller.Login.ForWrapping(), Budget: rq.Caller.Budget, Decided: rq.State.Version}
	h.Login.Origin = rq.Origins().stored(rq.Origins().Caller())
	inherited := rq.Caller.Constraints.Unpack()
	inherited.Binding = CurrentBinding(rq, inherited.Binding)
	h.Constraints = inherited.Pack()
	if !rq.Auth.Decision.Sudo {
		account := rq.Node.RateLimits.AccountOf(rq)
		h.Login.Account = token.Account{Token: account.Token, Tree: account.Tree}.Pack()
	}
	return h
}

// Subject returns the wrapping token of this request as lease count quotas see it.
func (w Wrapper) Subject() leasecount.Subject {
	return leasecount.OfWrapping(w.rq.Input.Path, w.countsFor().Login)
}

// CountAs makes the wrapping token of the last WrapBody count for the same holder and budget as the
// wrapping token that it replaces.
func (w Wrapper) CountAs(replaced *token.Record) {
	if c := &w.pending.command; c.CountsFor != (fsm.WrapHolder{}) {
		c.CountsFor.Login, c.CountsFor.Budget = replaced.Login, replaced.Budget
		c.CountsFor.Login.Origin = w.rq.Origins().stored(w.rq.Origins().rewrapped(replaced))
		if c.CountsFor.Constraints.CheckWithin(replaced.Constraints) != nil {
			c.CountsFor.Constraints = replaced.Constraints // apply compares them with the caller's
		}
	}
}

// countFor makes the wrapping token of the last WrapBody count for the entity of a login.
func (w Wrapper) countFor(entity string) {
	w.rq.Scope().View(func(v fsm.ScopeView) {
		if v.ClusterVersion() >= fsm.CreatorVersion {
			w.pending.command.CountsFor = fsm.WrapHolder{
				Login: token.Login{Entity: entity}.ForWrapping(), Decided: v.StateVersion(),
			}
		}
	})
	w.pending.command.CountsFor.Login.Origin = w.rq.Origins().stored(w.rq.Origins().Caller())
}
