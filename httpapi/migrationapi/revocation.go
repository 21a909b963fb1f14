package migrationapi

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// The warnings of a revocation. The old server shows no parents, so only it can end the children.
const (
	childrenFollow = "The token is also revoked at the old server. Its children that Grove has already adopted " +
		"work until the next check"
	childrenWait = "The revocation has not reached the old server, and is sent again during the adoption. " +
		"Until then, no token with a parent is adopted, and adopted ones may be suspended: see `grove migrate status`"
	adoptionEnded = "The adoption has ended, so adopted tokens that were children of a revoked one at the old " +
		"server keep working: `grove migrate stop -dry-run` lists those with an unknown parent"
	suspectsStay = "The adoption has ended, so adopted tokens that may descend from a revoked one are suspended: " +
		"see `grove migrate stop -dry-run`"
	childrenStayAttached = "Renewals no longer extend adopted tokens that had a parent at the old server, not even " +
		"periodic ones, and the revocation of an adopted token suspends those that may descend from it. " +
		"They end with their parents only while Grove can ask the old server, so replace them before you shut it " +
		"down or revoke Grove's token there. " +
		"`grove migrate stop -detach` lets them outlive their parents in every case"
	parentsUnknown = "The adoption has ended, so this revocation does not reach the old server. Adopted tokens " +
		"that descend from a token there work until you revoke it there: `grove migrate stop -dry-run` lists them"
	disabledOnlyHere = "Tokens of the old server that descend from this entity's, but have another entity, keep " +
		"working. During the adoption, an offboarding ends them"
	childrenSurvive = "The revocation does not reach the old server. Children that the token has there " +
		"may work in Grove until you revoke it there, too"
)

// PrepareRevocation implements request.Adopter.
func (a *API) PrepareRevocation(rq *request.Context, c fsm.Command, unknown token.ID) (passOn func()) {
	switch c := c.(type) {
	case *fsm.RevokeToken:
		if r, ok := oldTokenOf(rq, c.Target, unknown); ok {
			return func() { a.passOn(rq, r) }
		}
		if state, now := readState(rq.Scope()); leftChildren(state, now) && !keepsChildren(rq) {
			if _, alive := rq.Tokens().Find(c.Target); !alive {
				return func() { rq.Advise(parentsUnknown) }
			}
		}
	case *fsm.PutEntity:
		state, now := readState(rq.Scope())
		if disabled := c.Change.Disabled; disabled != nil && *disabled && !c.Change.Create &&
			(state.Active(now) || state.HasAttachedChildren(now)) {
			return func() { rq.Advise(disabledOnlyHere) }
		}
	case *fsm.RevokePrefix:
		return a.prepareForPrefix(rq, c.Prefix)
	case *fsm.RevokeForce:
		return a.prepareForPrefix(rq, c.Prefix)
	case *fsm.DisableMount:
		return a.prepareForMount(rq, c.Path)
	case *fsm.MoveMount:
		return a.prepareForMount(rq, c.From)
	case *fsm.RevokeByFilter, *fsm.Offboard:
		return a.prepareForMatches(rq, allAdopted(rq), "", matchesEnd)
	case *fsm.RevokeOwn:
		return a.prepareForMatches(rq, slices.Values(c.Targets), "", ownWarning(c))
	}
	return nil
}

// leftChildren reports whether the adoption has ended, and has left tokens that depend on unknown parents.
func leftChildren(state fsm.Adoptions, now token.Instant) bool {
	return !state.Active(now) && state.HasAttachedChildren(now)
}

func childrenUnchecked(state fsm.Adoptions, now token.Instant) bool {
	return leftChildren(state, now) && state.LastError != ""
}

func keepsChildren(rq *request.Context) bool {
	return strings.HasPrefix(rq.Path, request.TokenMount+"revoke-orphan")
}

// oldTokenOf returns the token that a revocation must end with its children at the old server.
func oldTokenOf(rq *request.Context, t fsm.Target, unknown token.ID) (r adoption.Revocation, ok bool) {
	state, now := readState(rq.Scope())
	if !state.Configured() || fromAdoption(rq) || keepsChildren(rq) {
		return r, false
	}
	switch rec, alive := rq.Tokens().Find(t); {
	case alive:
		return adoption.Revocation{Accessor: rec.Accessor}, state.Has(rec.Accessor)
	case phaseOf(state, now) == engine.AdoptionEnded:
		return r, false
	case t.Accessor != "":
		return adoption.Revocation{Accessor: t.Accessor}, mayBeServiceToken(token.ID(t.Accessor))
	}
	isTarget := unknown != "" && rq.KeyResolver().TokenHash(unknown) == t.Token // it may be the caller's token
	return adoption.Revocation{Token: unknown}, isTarget && mayBeServiceToken(unknown)
}

// passOn revokes a token at the old server after its revocation here, and tells the client what is left.
func (a *API) passOn(rq *request.Context, r adoption.Revocation) {
	switch phaseOf(readState(rq.Scope())) {
	case engine.AdoptionEnded:
		adviseEnded(rq)
		return
	case engine.Adopting:
		ctx, cancel := context.WithTimeout(rq.Ctx, revocationWait)
		defer cancel()
		var failure error
		sent, _ := a.ask(ctx, rq, func(old *adoption.OldServer) (bool, error) { // the revocation stays owed
			failure = old.Revoke(ctx, r)
			return true, failure
		})
		if unknown := errors.Is(failure, adoption.ErrUnknownToken); unknown || sent {
			if a.settle(rq, r); !unknown {
				rq.Advise(childrenFollow)
			}
			return
		}
		a.suspendChildren(rq, r)
	}
	adviseUnsent(rq)
}

// suspendChildren records that r has not arrived. It only reports a failure, because the next check
// does the same.
func (a *API) suspendChildren(rq *request.Context, r adoption.Revocation) {
	if holdFeature.Missing(rq.Node) {
		return
	}
	unsent := &fsm.UpdateAdopted{Unsent: owedKey(rq, r)}
	if err := adoption.Propose(context.WithoutCancel(rq.Ctx), a.cluster, unsent); err != nil {
		a.report(err)
	}
}

func owedKey(rq *request.Context, r adoption.Revocation) token.Accessor {
	if r.Token != "" {
		return fsm.OwedTokenKey(rq.KeyResolver().TokenHash(r.Token))
	}
	return r.Accessor
}

// adviseEnded warns of a revocation after the adoption. Only later cluster versions know which tokens had a parent.
func adviseEnded(rq *request.Context) {
	err := rq.Node.Barrier(rq.Ctx) // the revocation may have raised suspects
	switch state, _ := readState(rq.Scope()); {
	case holdFeature.Missing(rq.Node):
		rq.Advise(childrenSurvive)
	case !state.Detached && (state.Hold.Suspects != 0 || err != nil):
		rq.Advise(suspectsStay)
	default:
		rq.Advise(adoptionEnded)
	}
}

// adviseUnsent warns of a revocation that the old server has missed. Only later cluster versions owe it.
func adviseUnsent(rq *request.Context) {
	if holdFeature.Missing(rq.Node) {
		rq.Advise(childrenSurvive)
	} else {
		rq.Advise(childrenWait)
	}
}

// oweToken stores the revocation of a token that the cluster lacks. Package fsm stores all others itself.
func (a *API) oweToken(rq *request.Context, id token.ID, suspects token.Instant) (err error) {
	switch {
	case holdFeature.Missing(rq.Node):
		return nil
	case rq.Node.Keys == nil:
		return request.ErrNoKeys
	}
	r := adoption.Revocation{Token: id}
	o := fsm.OwedRevocation{Key: owedKey(rq, r), Suspects: suspects}
	if o.Sealed, err = r.Seal(rq.Node.Keys); err != nil {
		return err
	}
	if err := adoption.Propose(rq.Ctx, a.cluster, &fsm.UpdateAdopted{Owed: []fsm.OwedRevocation{o}}); err != nil {
		return fsm.Errorf(fsm.Unavailable, "the request has had no effect: %v", err)
	}
	return nil
}

// settle records that the old server has ended tokens. It only reports a failure, because the next check
// repeats what is still owed.
func (a *API) settle(rq *request.Context, revocations ...adoption.Revocation) {
	if holdFeature.Missing(rq.Node) {
		return
	}
	for batch := range slices.Chunk(revocations, fsm.MaxAdoptionChanges) {
		c := new(fsm.UpdateAdopted)
		for _, r := range batch {
			c.Settled = append(c.Settled, owedKey(rq, r))
		}
		if err := adoption.Propose(rq.Ctx, a.cluster, c); err != nil {
			a.report(err)
		}
	}
}
