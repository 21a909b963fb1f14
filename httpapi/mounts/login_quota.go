package mounts

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
)

// checkLoginQuotas refuses a login whose lease count quota is full, where Apply cannot: for a batch
// token, and before a step of MFA uses up a secret ID or a passcode. The token of an ephemeral login
// reaches no client, so it is not refused.
func checkLoginQuotas(rq *request.Context, l *engine.Login, claim *request.EntityClaim) error {
	if rq.Input.EphemeralLogin {
		return nil
	}
	err := rq.Meter().CheckLeaseQuotas(leasecount.OfToken(rq.Path, "", token.Login{
		Entity: entityID(rq, l, claim), Data: l.Data,
	}))
	if err != nil && l.CountedAs != "" && enginecall.LockedOut(rq, l.CountedAs) {
		return apierror.ErrPermissionDenied // a locked-out client must not learn that its guess was right
	}
	return err
}
