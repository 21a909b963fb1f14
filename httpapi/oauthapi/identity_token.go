package oauthapi

import (
	"cmp"
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

func (a *api) identityTokenRoutes() []request.Route {
	fields := bindingFields.With(engine.Fields{"token": engine.Text, "client_id": engine.Text})
	return []request.Route{
		{
			Path: identityPath + "token/{name}",
			Ops:  request.Ops{acl.Read: request.ReadThenCharge(linearizable(a.issueIdentityToken))},
		},
		{
			Path: identityPath + "introspect", LongTexts: []string{"token"},
			Ops: request.Ops{acl.Update: request.Query(fields, linearizable(a.introspectIdentityToken)).AlsoLocally()},
		},
	}
}

var errNarrowed = apierror.New(http.StatusForbidden,
	"permission denied: a token with inline rules, addresses or a depth from its creation "+
		"gets no identity token, because the systems that accept one would not apply these limits")

// issueIdentityToken signs a JWT for the caller. It expires no later than the caller.
func (a *api) issueIdentityToken(rq *request.Context) (*wire.Response, error) {
	if rq.Caller.Limits.Narrowed() {
		rq.Gatekeeper().CountLimitRefusal()
		return nil, errNarrowed
	}
	role, key, err := a.roleAndKey(rq)
	if err != nil {
		return nil, err
	}
	base, err := baseURL(rq)
	if err != nil {
		return nil, err
	}
	now, expiry := rq.State.Now, rq.State.Now.Add(role.TTL)
	if deadline := earliestDeadline(rq, &rq.Caller); deadline != 0 {
		expiry = min(expiry, deadline)
	}
	claims, err := callerClaims(rq, role, base+issuerPath, expiry)
	if err != nil {
		return nil, err
	}
	if trail, err := rq.Origins().SealClaim(); err != nil {
		return nil, err
	} else if trail != "" {
		claims[idtoken.TrailClaim] = trail
	}
	if rq.Caller.UsesLeft == 1 {
		rq.Warn("this was the token's last use: introspection reports the identity token as inactive")
	}
	data := map[string]any{"client_id": role.ClientID, "ttl": rq.Clock().Time(expiry).Unix() - rq.Clock().Time(now).Unix()}
	err = withPrivateKeys(rq, func(sealer engine.Sealer) (err error) {
		data["token"], err = key.Sign(sealer, claims)
		return err
	})
	return identityData(data), err
}

// roleAndKey returns the role that the request names, and its key if that allows the role.
func (a *api) roleAndKey(rq *request.Context) (*idtoken.Role, *idtoken.Key, error) {
	settings, name := rq.Scope().Settings(), rq.Fields.Text("name")
	role, err := idtoken.Load[idtoken.Role](settings, idtoken.RolePrefix+name)
	if role == nil {
		return nil, nil, cmp.Or(err, apierror.BadRequest("role %q not found", name))
	}
	keys, err := a.cache.Keys(settings)
	if key := keys.ByName[role.Key]; key != nil && !key.ClientsOnly && key.Allows(role.ClientID) {
		return role, key, nil
	}
	return nil, nil, cmp.Or(err,
		apierror.BadRequest("the key %q does not list the client ID of the role %q as an allowed client ID",
			role.Key, name))
}

// earliestDeadline returns the time at which a token expires, 0 for never. The ancestors of a
// service token count.
func earliestDeadline(rq *request.Context, rec *token.Record) (deadline token.Instant) {
	rq.Scope().View(func(v fsm.ScopeView) { deadline = v.Tokens().EarliestDeadline(rec.Hash) })
	if rec.Deadline != 0 && rec.Deadline < deadline {
		return rec.Deadline // the end of a previous key
	}
	return cmp.Or(deadline, rec.Deadline)
}

func (a *api) introspectIdentityToken(rq *request.Context) (*wire.Response, error) {
	server, err := readResourceServer(rq, "client_id")
	if err != nil {
		return nil, err
	}
	_, err = a.verifyIdentityToken(rq, rq.Fields.Text("token"), server)
	if apierror.IsRefusal(err) && !rq.State.Local { // the pipeline confirms a local refusal
		return &wire.Response{PlainBody: map[string]any{"active": false, "error": err.Error()}}, nil
	}
	return &wire.Response{PlainBody: map[string]any{"active": true}}, err
}

// verifyIdentityToken returns the claims of a JWT. It returns a refusal if the JWT is invalid or not for
// the server, or if its subject is dead, locked or disabled.
func (a *api) verifyIdentityToken(rq *request.Context, text string, server *resourceServer) (map[string]any, error) {
	keys, err := a.cache.Keys(rq.Scope().Settings())
	if err != nil {
		return nil, err
	}
	base, err := baseURL(rq)
	if err != nil {
		return nil, err
	}
	claims, err := keys.Verify(rq.Clock().Calendar(), text, base+issuerPath, server.named, rq.State.Now)
	if err != nil {
		return nil, apierror.BadRequest("%v", err)
	}
	if aud, _ := claims["aud"].(string); server.isOtherClient(rq, aud) {
		return nil, apierror.BadRequest("the token is for another client")
	}
	if err := server.checkSubject(rq, claims); err != nil {
		return nil, err
	}
	trail, _ := claims[idtoken.TrailClaim].(string)
	if err := rq.Origins().AdmitClaim(trail); err != nil {
		return nil, err
	}
	return claims, nil
}
