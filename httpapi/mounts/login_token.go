package mounts

import (
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

// ephemeralTTL outlasts the one request that the token of an ephemeral login serves.
const ephemeralTTL = time.Minute

// issueLoginToken issues the token of a login that has shown passcodes of the given MFA methods.
// claim is nil below fsm.IdentityVersion.
func issueLoginToken(
	rq *request.Context, l *engine.Login, claim *request.EntityClaim, methods []string,
) (*wire.Response, error) {
	if enginecall.ChainRevoked(rq, l.Chain) { // a barrier, OCSP or MFA may have followed the method's check
		return nil, engine.ErrCertificateRevoked
	}
	if claim != nil && barsEntity(l, &claim.Entity) {
		return nil, engine.ErrLoginBarred
	}
	rec, err := loginTokenRecord(rq, l)
	if err != nil {
		return nil, err
	}
	if rec.Login.Origin, err = loginOrigin(rq, l); err != nil {
		return nil, err
	}
	if claim != nil && isBatchLogin(rq, l) && // Apply checks the account of a stored token
		rq.Origins().AdmitAccount(claim.Claim.Mount, claim.Claim.Name, rec.Login.Origin) != nil {
		return nil, apierror.ErrPermissionDenied
	}
	rec.Login.Entity = entityID(rq, l, claim)
	if rq.Input.EphemeralLogin {
		rec.Type, rec.NumUses, rec.TTL = token.Batch, 0, ephemeralTTL
		if claim != nil && !claim.Claim.NewAlias.IsZero() { // an introspection creates no entity
			rec.Login.Entity, claim = "", nil
		}
	}
	rec.Login.Proof = proofOf(l, claim, &rec, methods)
	if err := applyExchange(rq, claim, &rec); err != nil {
		return nil, err
	}
	if rec.Type == token.Batch {
		return finishBatchLogin(rq, l, claim, &rec)
	}
	return finishServiceLogin(rq, l, claim, rec)
}

// isBatchLogin reports whether a login issues a batch token.
func isBatchLogin(rq *request.Context, l *engine.Login) bool {
	return rq.Input.EphemeralLogin || tokenType(rq.Mount.Entry.TokenType, l.Type) == "batch"
}

// finishServiceLogin stores a service token together with the writes of the auth method.
func finishServiceLogin(
	rq *request.Context, l *engine.Login, claim *request.EntityClaim, rec token.Record,
) (*wire.Response, error) {
	m := tokencrypto.Random{Source: rq.Node.Rand}
	id := m.TokenID()
	rec.Accessor = m.Accessor()
	if rec.Hash = rq.KeyResolver().TokenHash(id); m.Err != nil {
		return nil, m.Err
	}
	rec.Login.Data = enginecall.LoginData(rq, l)
	if len(rec.Meta) == 0 {
		rec.Meta = nil
	}
	rq.Origins().NoteLogin(&rec)
	rs, err := rq.Responder().Prerender(&wire.Response{
		Data: loginResponseData(l),
		Auth: wire.NewAuth(id, &rec, rec.TTL).WithIdentityPolicies(identityPolicies(rq, claim, &rec)),
	})
	if err != nil {
		return nil, err
	}
	c := enginecall.Transaction(rq)
	c.Caller.Token = token.Hash{}
	c.Login = &fsm.Login{Token: rec, Alias: l.CountedAs}
	if _, err := proposeLogin(rq, loginCommand(claim, c, l.CountedAs)); err != nil {
		return nil, err
	}
	if err := confirmChain(rq, l, rec.Hash); err != nil {
		return nil, err
	}
	return rs, nil
}

func loginResponseData(l *engine.Login) any {
	if l.ResponseData == "" {
		return nil
	}
	return wire.Encoded(l.ResponseData)
}

// confirmChain withholds a stored token if the revocation of its client certificate has overtaken the
// login. Every token that a client receives therefore precedes that revocation in the log.
func confirmChain(rq *request.Context, l *engine.Login, stored token.Hash) error {
	if len(l.Chain) == 0 {
		return nil
	}
	if err := rq.Node.WaitIndex(rq.Ctx, rq.Outcome.Index); err != nil {
		return apierror.AsUnavailable(err)
	}
	if !enginecall.ChainRevoked(rq, l.Chain) {
		return nil
	}
	if _, err := rq.ProposeAside(rq.Ctx, &fsm.RevokeToken{Target: fsm.Target{Token: stored}}); err != nil {
		rq.Node.Log.Warn("failed to revoke the token of a refused login; no client has received it", "error", err)
	}
	return engine.ErrCertificateRevoked
}

// loginTokenRecord builds the token record for a login, without hash, accessor and entity.
func loginTokenRecord(rq *request.Context, l *engine.Login) (rec token.Record, err error) {
	mt := &rq.Mount.Entry
	rec = token.Record{
		Type: token.Service, Path: rq.Key(rq.Path), Meta: l.Metadata, BoundCIDRs: l.BoundCIDRs, NumUses: l.NumUses,
		Period:      l.Period,
		ExplicitMax: l.ExplicitMax, Renewable: !l.NotRenewable,
		Policies:    request.SanitizePolicies(l.Policies, !l.NoDefault),
		DisplayName: displayName(mt.Path, l.DisplayName),
		Login:       token.Login{Mount: mt.UUID, Data: l.Data},
	}
	if tokenType(mt.TokenType, l.Type) == "batch" {
		rec.Type = token.Batch
	}
	if err := checkLoginToken(&rec); err != nil {
		return rec, err
	}
	binding, err := loginBinding(rq, l)
	if err != nil {
		return rec, err
	}
	rec.Constraints = token.Constraints{Binding: binding}.Pack()
	at := &rq.Mount.Request.Mount
	g, ok := fsm.TTLRules{
		TTL: l.TTL, Period: l.Period, ExplicitMax: l.ExplicitMax, Default: at.DefaultTTL,
		Max: request.MinNonZero(at.MaxTTL, l.MaxTTL),
	}.Bounded().Resolve(rq.State.Now)
	if !ok {
		return rec, apierror.BadRequest("the TTL settings of this login result in a token that has already expired")
	}
	rq.Responder().WarnCapped(g.Asked, g.Max, g.PeriodCapped)
	rec.TTL = g.TTL
	return rec, nil
}

// loginBinding returns the binding that the role or the JWT of a login asks for, or zero.
func loginBinding(rq *request.Context, l *engine.Login) (token.Binding, error) {
	if !l.BindCertificate {
		return token.Binding{}, nil
	}
	if l.Thumbprint != "" && l.Thumbprint != request.ClientCertificate(rq.Input.HTTP).Thumbprint {
		return token.Binding{}, apierror.BadRequest(
			"the JWT has the claim cnf: connect with the client certificate of its x5t#S256")
	}
	return request.RequireCertificate(rq)
}

// checkLoginToken refuses a token that an auth method must not issue.
func checkLoginToken(rec *token.Record) error {
	switch {
	case slices.Contains(rec.Policies, policy.Root):
		return apierror.BadRequest("auth methods cannot create root tokens")
	case len(rec.Policies) > request.MaxPolicyNames:
		return apierror.BadRequest("at most %d policies are allowed for one token", request.MaxPolicyNames)
	case rec.Type == token.Batch && rec.UseLimited():
		return apierror.BadRequest(`batch tokens cannot have "num_uses" set: ` +
			`set token_num_uses of the role or user to 0, or token_type of the mount to service`)
	}
	return request.CheckPolicies(rec.Policies, false)
}

// tokenType returns "service" or "batch". A fixed type of the mount takes precedence over the
// role's type, which takes precedence over the mount's default.
func tokenType(mount, role string) string {
	switch mount {
	case "service", "batch":
		return mount
	}
	switch role {
	case "service", "default-service":
		return "service"
	case "batch", "default-batch":
		return "batch"
	}
	if mount == "default-batch" {
		return "batch"
	}
	return "service"
}

// displayName joins the mount path and the user's name with dashes.
func displayName(path, name string) string {
	return strings.TrimSuffix(strings.ReplaceAll(strings.TrimPrefix(path, "auth/"), "/", "-")+name, "-")
}

// finishBatchLogin issues a batch token after a read barrier. It needs no log entry if the auth
// method wrote nothing, the user has no failed logins to reset, and the entity stays as it is; the
// method's reads must then still be valid. The token is sealed first, so a sealing error leaves no
// effect behind.
func finishBatchLogin(
	rq *request.Context, l *engine.Login, claim *request.EntityClaim, rec *token.Record,
) (*wire.Response, error) {
	if err := checkLoginQuotas(rq, l, claim); err != nil {
		return nil, err
	}
	s := rq.Mount
	var failed bool
	var at revokedpath.Version
	rq.Scope().View(func(v fsm.ScopeView) {
		at, rq.State.Now = v.StateVersion(), v.Now(rq.Node.LocalInstant())
		failed = l.CountedAs != "" && v.Lockouts().HasFailures(s.Entry.UUID, l.CountedAs)
	})
	rq.BatchTokens().CapTTL(rec)
	rec.Created, rec.Renewable, rec.Period, rec.ExplicitMax = rq.State.Now, false, 0, 0
	if rq.Origins().NoteLogin(rec); rq.Origins().Admit(rq.Origins().Caller()) != nil {
		return nil, apierror.ErrPermissionDenied
	}
	id, err := rq.BatchTokens().Seal(rec, "", at)
	if err != nil {
		return nil, err
	}
	rs, err := rq.Responder().Prerender(&wire.Response{
		Data: loginResponseData(l),
		Auth: wire.NewAuth(id, rec, rec.TTL).WithIdentityPolicies(identityPolicies(rq, claim, rec)),
	})
	if err != nil {
		return nil, err
	}
	switch {
	case failed || s.Request.Storage.Written() || claim != nil && claim.Changes && !rq.Input.EphemeralLogin:
		t := enginecall.Transaction(rq)
		t.Caller.Token = token.Hash{}
		if _, err := proposeLogin(rq, loginCommand(claim, t, l.CountedAs)); err != nil {
			return nil, err
		}
	case !readsStillValid(rq):
		return nil, apierror.ErrStale
	}
	return rs, nil
}
