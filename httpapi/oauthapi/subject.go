package oauthapi

import (
	"cmp"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// The values of the field "subject", which decides what the claim "sub" names.
const (
	accessorSubject = "accessor"
	entitySubject   = "entity"
)

// subjectKind returns the configured subject.
func subjectKind(rq *request.Context) string {
	return loadTokenConfig(rq.Scope().Settings()).Subject
}

// subjectOf returns the "sub" of a token in an introspection, "" if it has none. kind is a subjectKind.
// The subject of a consent is always the person, as in her ID tokens.
func subjectOf(rq *request.Context, rec *token.Record, kind string) string {
	namesEntity := kind == entitySubject || rec.Access().Kind != ""
	if rec.Login.Entity != "" && namesEntity {
		return rq.Node.EntityValues(rec).ID()
	}
	return string(rec.Accessor)
}

// callerClaims returns the claims of an identity token for the caller.
func callerClaims(
	rq *request.Context, role *idtoken.Role, issuer string, expiry token.Instant,
) (map[string]any, error) {
	entity, ofEntity := rq.Node.EntityValues(&rq.Caller), subjectKind(rq) == entitySubject
	switch {
	case ofEntity && entity.ID() == "":
		return nil, apierror.BadRequest("no entity associated with the request's token: use the token of a login, " +
			"or one of its children")
	case !ofEntity && rq.Caller.Type == token.Batch:
		return nil, apierror.BadRequest("a batch token has no accessor to be the subject: use a service token")
	}
	if request.HidesGroups(&rq.Caller) {
		entity.HideGroups()
	}
	role.EntitySelectors = role.EntitySelectors || rq.Node.Enforces(fsm.SwitchLoginProof)
	claims, err := role.ClaimsWithEntity(rq.Clock().Calendar(),
		new(rq.Tokens().Vouched(&rq.Caller, rq.Input.Token)), entity, issuer,
		rq.State.Now, expiry)
	if err != nil {
		return nil, err
	}
	if err := inheritConstraints(rq, claims, role.ClientID); err != nil {
		return nil, err
	}
	if rq.Origins().LoginBar(true) == engine.BarAll {
		rq.Warn("This identity token cannot log in at Grove, because the login would escape the limits of your token. " +
			"Other systems accept it.")
		claims[idtoken.NoLoginClaim] = true
	}
	rq.Scope().View(func(v fsm.ScopeView) { claims[idtoken.OriginClaim] = v.Origin() })
	if err := rq.Node.AdmitUnloggedToken(rq.Ctx); err != nil || !ofEntity {
		return claims, err
	}
	claims["sub"] = entity.ID()
	claims[idtoken.AccessorClaim] = cmp.Or(rq.Caller.Accessor, rq.BatchTokens().ParentOfCaller())
	reference, err := rq.BatchTokens().ReferenceToCaller()
	if reference != "" {
		claims[idtoken.BatchClaim] = reference
	}
	return claims, err
}

// checkSubject returns a refusal if the token or the entity behind verified claims may not be used.
// The claims tell their kind of subject, because the configuration may have changed since.
func (s *resourceServer) checkSubject(rq *request.Context, claims map[string]any) error {
	if err := checkOrigin(rq, claims); err != nil {
		return err
	}
	if claims["aud"] != s.clientID {
		s.clientID = "" // a JWT is for only one of its token's audiences
	}
	subject, _ := claims["sub"].(string)
	accessor, ofEntity := claims[idtoken.AccessorClaim].(string)
	if !ofEntity {
		return s.checkToken(rq, token.Accessor(subject))
	}
	var standing identity.Standing
	rq.Scope().View(func(v fsm.ScopeView) { standing = fsm.AcrossNamespaces(v).Identities().Standing(subject) })
	if standing != identity.Active {
		return apierror.BadRequest("the subject's entity is disabled or deleted")
	}
	if err := s.checkBatchToken(rq, claims); err != nil || accessor == "" {
		return err
	}
	return s.checkToken(rq, token.Accessor(accessor))
}

// checkBatchToken admits the batch token behind the claims, if there is one. The claims of release
// 0.5.0 have no origin, and do not name that token. Those of a batch child even equal those of its
// parent. Any revocation or lock that could apply to such a token therefore counts.
func (s *resourceServer) checkBatchToken(rq *request.Context, claims map[string]any) error {
	if reference, ok := claims[idtoken.BatchClaim].(string); ok {
		t, err := rq.BatchTokens().Resolve(reference)
		if err != nil {
			return err
		}
		return s.admitSubject(rq, t)
	}
	if _, ok := claims[idtoken.OriginClaim]; ok {
		return nil
	}
	entity, _ := claims["sub"].(string)
	parent, _ := claims[idtoken.AccessorClaim].(string)
	var revoked bool
	rq.Scope().View(func(v fsm.ScopeView) {
		revoked = fsm.AcrossNamespaces(v).MayHaveStoppedBatchToken(entity, token.Accessor(parent),
			issuedAt(rq.Clock().Calendar(), claims))
	})
	if revoked {
		return apierror.BadRequest("the subject's token may be revoked or locked: fetch a new JWT")
	}
	return nil
}

func issuedAt(calendar token.Calendar, claims map[string]any) token.Instant {
	seconds, _ := claims["iat"].(float64)
	return calendar.Instant(time.Unix(int64(seconds), 0))
}

// checkOrigin refuses the claims of a replaced cluster or a clone, which have the signing keys too.
// Claims without an origin may be those of a clone.
func checkOrigin(rq *request.Context, claims map[string]any) error {
	origin, _ := claims[idtoken.OriginClaim].(string)
	if origin == "" && rq.Node.Enforces(fsm.SwitchLoginProof) {
		return apierror.BadRequest("the token is from before release 0.6.0, and names no cluster: fetch a new JWT")
	}
	var known bool
	rq.Scope().View(func(v fsm.ScopeView) { known = v.HasOrigin(origin, issuedAt(rq.Clock().Calendar(), claims)) })
	if !known {
		return apierror.BadRequest("the token comes from another cluster, or from a state that this one lacks")
	}
	return nil
}

// checkToken admits the service token behind a signed token.
func (s *resourceServer) checkToken(rq *request.Context, accessor token.Accessor) error {
	t, err := rq.Tokens().Inspect("", accessor)
	if err != nil {
		return err
	}
	return s.admitSubject(rq, t)
}

// admitSubject returns a refusal unless t may be used. t is nil for a dead token. The bearer of a
// signed token is not bound to the addresses of t.
func (s *resourceServer) admitSubject(rq *request.Context, t *request.InspectedToken) error {
	a := t.Admission(rq, request.AddressGate, request.PolicyGate)
	switch s.admit(rq, a) {
	case request.NoGate:
		return nil
	case request.BindingGate:
		return apierror.BadRequest("the subject's token is bound to a key: send a client_certificate that has it")
	case request.AudienceGate:
		return apierror.BadRequest("the subject's token has an audience: name it as client_id")
	case request.EntityGate:
		return apierror.BadRequest("the entity of the subject's token is disabled or deleted")
	case request.LockGate:
		return apierror.BadRequest("the subject's token is locked")
	case request.ClockGate:
		return request.ErrInDoubt
	case request.BudgetGate:
		return apierror.BadRequest("the budget of the subject's token is exhausted")
	}
	return apierror.BadRequest("the subject's token is revoked, expired or used up")
}
