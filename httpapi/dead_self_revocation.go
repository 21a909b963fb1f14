package httpapi

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

var errTooManyDeadRevocations = apierror.New(http.StatusTooManyRequests,
	"too many invalid tokens from this address have asked to revoke themselves: try again later")

// errUnreadSelfRevocation answers the revoke-self of a dead token whose body was too large to read. A 403
// would promise that the revocation is recorded, but the body may ask for a dry run.
var errUnreadSelfRevocation = apierror.New(http.StatusRequestEntityTooLarge,
	"the token is not valid, and its revocation was not recorded: send the request again without a body")

// revokesItselfInArchive reports whether the request is a revoke-self that must reach the archive
// even if its token is dead, because a restore to an earlier moment could revive the token.
func (p *pipeline) revokesItselfInArchive() bool {
	rq := p.rq
	if rq.Op != acl.Update || !rq.RevokesCaller(p.route) {
		return false
	}
	dryRun := rq.Input.Data["dry_run"] == true
	return !dryRun && !request.IsBatchToken(rq.Input.Token) && rq.Node.Archives()
}

// isDeadSelfRevocation reports whether err refuses a revoke-self because its token is dead, and the
// archive must record the request. The refusal may also come from apply, because a lagging replica
// admits a dead token.
func (p *pipeline) isDeadSelfRevocation(err error) bool {
	if err == nil || !p.revokesItselfInArchive() {
		return false
	}
	e, applied := errors.AsType[*fsm.Error](err)
	refusedByApply := applied && e.Code == fsm.Forbidden
	return p.rq.Auth.RefusedBy == request.TokenGate || refusedByApply || p.lacksOnlyItsEntity()
}

// lacksOnlyItsEntity reports whether the caller is refused only because its entity is deleted, which an
// undo may reverse. It is false for a locked token, which may not revoke itself in any case.
func (p *pipeline) lacksOnlyItsEntity() bool {
	auth := &p.rq.Auth
	return auth.RefusedBy == request.EntityGate && auth.Status.Entity == identity.Deleted && len(auth.Status.Locks) == 0
}

// selfRevocation returns the command that keeps the refused key from working again.
func (p *pipeline) selfRevocation() fsm.Command {
	rq := p.rq
	key := rq.KeyResolver().KeyHash(rq.Input.Token)
	if !p.lacksOnlyItsEntity() {
		return &fsm.RecordSelfRevocation{Key: key, StoreEpoch: rq.State.Version.Restores}
	}
	if found := rq.KeyResolver().FindRevoked(rq.Input.Token); found.Replaced == nil {
		return &fsm.RevokeToken{Target: found.Target()}
	}
	return &fsm.RevokeKey{Key: key}
}

// recordSelfRevocation writes the revoke-self of a dead token to the Raft log, and then returns
// refusal. Clients conclude from the refusal that their token has ended, so a restore must not revive
// the token. The request needs no valid token, so it is limited to the rate of failed logins.
func (p *pipeline) recordSelfRevocation(refusal error) error {
	rq := p.rq
	if !p.router.limits.loginRates.Allow(p.route.Path, rq.Input.HTTP.RemoteAddr, rq.Node.SteadyNow()) {
		return errTooManyDeadRevocations
	}
	c := p.selfRevocation()
	err := p.audit.recordRequest(refusal)
	if err == nil && rq.IsAudited() {
		c, err = fsm.NewForRequest(rq.ID(), c)
	}
	if err != nil {
		return err
	}
	home := namespace.RootNamespace() // the namespace that the request names may be deleted or locked
	if p.lacksOnlyItsEntity() {
		home = rq.Namespace
	}
	var r fsm.Result
	rq.Inside(home, func() { r, err = rq.ProposeAside(rq.Ctx, c) })
	if r.Stale {
		rq.Outcome.Decided = false
		return apierror.ErrStale
	}
	return cmp.Or(apierror.AsUnavailable(err), refusal)
}
