package mounts

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/internal/ldapaccount"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxClaimAttempts limits the attempts of a login whose entity or groups change meanwhile.
const maxClaimAttempts = 8

// finishLogin issues the token for a login that the auth method has accepted. If only the entity
// was outdated, it tries again without the method, which could not redeem a code twice.
func finishLogin(rq *request.Context, l *engine.Login) (*wire.Response, error) {
	if l.CountedAs == "" && !l.Unguessable {
		l.CountedAs = l.Alias
	}
	if err := checkOwnJWT(rq, l); err != nil {
		return nil, err
	}
	warnings := rq.Warnings
	for range maxClaimAttempts {
		rs, err := claimAndIssue(rq, l)
		if !errors.Is(err, errClaimOutdated) {
			return rs, err
		}
		if err := rq.Barrier(); err != nil {
			return nil, err
		}
		if !readsStillValid(rq) {
			break
		}
		rq.Warnings = warnings
	}
	return nil, apierror.ErrStale
}

// errClaimOutdated reports that the local replica may have had an outdated entity.
var errClaimOutdated = errors.New("the entity of the login has changed")

// claimAndIssue makes one attempt to issue the token. A batch token may need no log entry, so its
// entity must be read after a read barrier. So must the origin of a client certificate.
func claimAndIssue(rq *request.Context, l *engine.Login) (*wire.Response, error) {
	// The first step of MFA would spend the credentials. The refusal shows that they are right, so it
	// needs the current lockouts.
	_, errBinding := loginBinding(rq, l)
	// Only the ephemeral login of an introspection can be local, and its token reaches no client.
	issuesBatch := isBatchLogin(rq, l) && !rq.State.Local
	if !rq.State.BarrierPassed && (issuesBatch || mayNeedPasscodes(rq) || len(l.Chain) > 0 || errBinding != nil) {
		if err := rq.Barrier(); err != nil {
			return nil, err
		}
	}
	claim, err := claimEntity(rq, l)
	switch err = cmp.Or(err, errBinding); {
	case errors.Is(err, request.ErrEntityDisabled) && !rq.State.BarrierPassed:
		return nil, errClaimOutdated
	case err != nil && l.CountedAs != "" && enginecall.LockedOut(rq, l.CountedAs):
		return nil, apierror.ErrPermissionDenied // a locked-out client must not learn that its guess was right
	case err != nil:
		return nil, err
	}
	rs, err := issueOrChallenge(rq, l, claim)
	if claim != nil && errors.Is(err, apierror.ErrStale) && readsStillValid(rq) {
		return nil, errClaimOutdated
	}
	return rs, err
}

func claimEntity(rq *request.Context, l *engine.Login) (*request.EntityClaim, error) {
	if err := refuseDisabledAccount(rq, l); err != nil {
		return nil, err
	}
	return rq.Entities().Claim(identity.Claim{
		Mount: rq.Mount.Entry.Accessor, Name: l.Alias, Metadata: l.AliasData, Custom: l.AliasMetadata,
		Groups: l.Groups, GroupSource: l.GroupSource,
	})
}

// refuseDisabledAccount keeps the LDAP account of a disabled entity from getting a new entity under
// another alias. Only the first login with an alias reads all entities.
func refuseDisabledAccount(rq *request.Context, l *engine.Login) error {
	dn, accessor := l.AliasData[ldapaccount.DNKey], rq.Mount.Entry.Accessor
	if rq.Mount.Entry.Type != "ldap" || dn == "" {
		return nil
	}
	var known bool
	rq.Scope().View(func(v fsm.ScopeView) { _, known = v.Identities().EntityByAlias(accessor, l.Alias) })
	if known {
		return nil
	}
	if !rq.State.BarrierPassed { // a replica that lags could miss the offboarding
		if err := rq.Barrier(); err != nil {
			return err
		}
	}
	state, err := rq.Scope().Freeze()
	if err != nil {
		return err
	}
	if e, found := ldapaccount.DisabledWithDN(state.Identities(), accessor, dn); found {
		return apierror.New(http.StatusForbidden, "permission denied: the account belongs to the disabled entity "+
			e.ID.String()+": if it has a new owner, an administrator can remove that entity's alias")
	}
	return nil
}

// loginCommand returns the command of a login. t has no Login if no token is stored, and claim is
// nil below fsm.IdentityVersion.
func loginCommand(claim *request.EntityClaim, t *fsm.Transact, countedAs string) fsm.Command {
	switch {
	case claim != nil && t.Login != nil:
		return &fsm.EntityLogin{Transact: *t, Claim: claim.Claim}
	case claim != nil:
		return &fsm.EntityLogin{Transact: *t, Claim: claim.Claim, Alias: countedAs}
	case t.Login != nil:
		return t
	}
	return &fsm.BatchLogin{Transact: *t, Alias: countedAs}
}

// entityID returns the entity of the token of a login.
func entityID(rq *request.Context, l *engine.Login, claim *request.EntityClaim) string {
	if claim == nil {
		return rq.Entities().DerivedID(rq.Mount.Entry.Accessor, l.Alias).String()
	}
	return claim.Entity.ID.String()
}
