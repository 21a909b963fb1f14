package tokenapi

import (
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// entityAlias returns the field entity_alias, whose case does not matter.
func (d *tokenDraft) entityAlias() string { return strings.ToLower(d.rq.Fields.Text("entity_alias")) }

// chooseEntity gives the token the entity of its alias, or else that of its parent.
func (d *tokenDraft) chooseEntity() (err error) {
	var parent token.Login
	if !d.rec.Orphan() && !d.rq.Caller.Login.IsZero() && d.rq.Node.SupportsVersion(fsm.IdentityVersion) {
		parent = d.rq.Caller.Login
	}
	entity := ""
	if alias := d.entityAlias(); alias != "" {
		if entity, err = claimAlias(d.rq, alias); err != nil {
			return err
		}
	}
	d.rec.Login = parent.ForChild(entity)
	if d.rec.Login.CountEntities() > token.MaxEntities {
		return apierror.BadRequest("a token and its ancestors have at most %d different entities: "+
			"use a role that makes orphans", token.MaxEntities)
	}
	return nil
}

// inheritProof gives the token what the login of its creator has proved about its entity.
func (d *tokenDraft) inheritProof() error {
	if proof := d.rq.Caller.Login.ProofFor(&d.rec); proof != "" && d.rq.Node.SupportsVersion(fsm.ProofVersion) {
		d.rec.Login.Proof = proof
	}
	return nil
}

// claimAlias returns the entity of an alias of the token store, which it creates if necessary.
func claimAlias(rq *request.Context, alias string) (string, error) {
	if !rq.State.BarrierPassed {
		return "", apierror.ErrStale // the alias may have moved
	}
	if err := new(identity.AliasChange{Name: alias}).Check(); err != nil {
		return "", apierror.BadRequest("invalid 'entity_alias': %v", err)
	}
	mount := rq.Scope().MountOf(request.TokenMount).Accessor
	if err := rq.Origins().AdmitAccount(mount, alias, rq.Origins().Caller().Pack()); err != nil {
		return "", err
	}
	claim, err := rq.Entities().Claim(identity.Claim{Name: alias, Mount: mount})
	switch {
	case err != nil:
		return "", err
	case claim == nil:
		return "", request.Feature{Name: "'entity_alias'", Since: fsm.IdentityVersion}.Refusal()
	case !claim.Changes:
		return claim.Entity.ID.String(), nil
	}
	r, err := rq.ProposeFirstStep(&fsm.ClaimEntity{Caller: rq.CommandCaller(), Claim: claim.Claim})
	if err == nil {
		err = apierror.AsUnavailable(rq.Node.WaitIndex(rq.Ctx, r.Index))
	}
	if err != nil {
		return "", err
	}
	return claim.Entity.ID.String(), nil
}
