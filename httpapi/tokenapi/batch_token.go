package tokenapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	errBatchChildren  = apierror.BadRequest("batch tokens cannot create more tokens")
	errBatchRenewed   = apierror.BadRequest("batch tokens cannot be renewed")
	errBatchRevoked   = apierror.BadRequest("batch tokens cannot be revoked")
	errBatchCubbyhole = apierror.BadRequest(`cubbyhole operations are only supported by "service" type tokens`)
)

// setBatchType makes the draft a batch token and refuses fields that batch tokens do not support.
func (d *tokenDraft) setBatchType() error {
	rq := d.rq
	for _, f := range []struct {
		name string
		set  func() (bool, error)
	}{
		{"explicit_max_ttl", func() (bool, error) { return isNonZeroDuration(rq, "explicit_max_ttl") }},
		{"num_uses", func() (bool, error) {
			byRole := d.role != nil && d.role.TokenNumUses != 0
			return rq.Fields.Integer("num_uses") != 0 || byRole, nil
		}},
		{"period", func() (bool, error) { return isNonZeroDuration(rq, "period") }},
		{"id", func() (bool, error) { return rq.Fields.Text("id") != "", nil }},
	} {
		set, err := f.set()
		switch {
		case err != nil:
			return err
		case set:
			return apierror.BadRequest("batch tokens cannot have %q set", f.name)
		}
	}
	d.rec.Type = token.Batch
	return nil
}

func isNonZeroDuration(rq *request.Context, name string) (bool, error) {
	d, err := field.ParseDuration(rq.Fields.Text(name))
	if err != nil {
		return false, apierror.BadRequest("%q value could not be parsed", name)
	}
	return d != 0, nil
}

// refuseRootBatch refuses a batch token with the root policy, because it could not be revoked.
func (d *tokenDraft) refuseRootBatch() error {
	if d.rec.Type == token.Batch && d.rec.HasPolicy(policy.Root) {
		return apierror.BadRequest("batch tokens cannot be root tokens")
	}
	return nil
}

// issueBatch issues a batch token. It needs a log entry only under an Idempotency-Key: the caller
// was authorized after a read barrier, and any later revocation also applies to the token.
func (d *tokenDraft) issueBatch() (*wire.Response, error) {
	rq, rec := d.rq, &d.rec
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale
	}
	if err := rq.Meter().CheckLeaseQuotas(leasecount.OfToken(rec.Path, rec.Role, rec.Login)); err != nil {
		return nil, err
	}
	rq.BatchTokens().CapTTL(rec)
	rec.Created = rq.State.Now
	rec.Renewable = false
	rec.ExplicitMax, rec.Period = 0, 0
	var parent token.Accessor
	if !rec.Orphan() {
		parent = rq.Caller.Accessor
	}
	makers, err := rq.Origins().Makers(token.BatchStep)
	if err != nil {
		return nil, err
	}
	// A child's origin follows from its parent, unless it has several lines or the clients of an exchange.
	if rec.Orphan() || len(makers) > 1 || rq.Origins().Clients() != nil {
		rec.Login.Origin = rq.Origins().WithClients(makers)
	}
	id, err := rq.BatchTokens().Seal(rec, parent, rq.State.Version)
	if err != nil {
		return nil, err
	}
	d.addPolicyWarnings(d.missingPolicies())
	rs := &wire.Response{Auth: rq.Entities().NewAuth(id, rec, rec.TTL), MountType: "token"}
	if rq.Idempotency == nil {
		return describeLimits(rq, rs, rec, 0), nil
	}
	return rq.CommitAndRespond(&fsm.IssueBatch{Caller: rq.CommandCaller(), Role: rec.Role, Policies: rec.Policies}, rs)
}

// refuseLiveBatchToken refuses to revoke a valid batch token, which is not stored and lasts until
// it expires or its parent is revoked. A token counts as invalid only after a read barrier, because
// a lagging replica may not know its parent yet.
func refuseLiveBatchToken(rq *request.Context, id token.ID) error {
	if !request.IsBatchToken(id) {
		return nil
	}
	_, alive, err := rq.Tokens().FindByID(id)
	switch {
	case err != nil:
		return err
	case alive:
		return errBatchRevoked
	case !rq.State.BarrierPassed:
		return apierror.ErrStale
	}
	return nil
}
