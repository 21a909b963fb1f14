package oauthapi

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

func (a *api) oauthRoutes() []request.Route {
	fields := engine.Fields{"token": engine.Text, "token_type_hint": engine.Text}
	introspection := request.Query(fields.With(bindingFields).With(engine.Fields{
		"client_address": engine.Text, "scope": engine.Text, "audience": engine.Text, "namespace": engine.Text,
		"charge": engine.Boolean,
	}), linearizable(a.introspect)).AlsoLocally()
	return []request.Route{
		{
			Path: oauthPath + "introspect", Entrance: request.ByOAuthClient, WaivesGrant: servesAResource,
			QueryFields: []string{"audience", "namespace", "charge"},
			SingleFields: singleFields("token", "token_type_hint", "scope", "audience", "client_address",
				"client_certificate", "verifies_cnf", "namespace", "charge"),
			Ops: request.Ops{acl.Update: introspection},
		},
		{
			Path: oauthPath + "revoke", Entrance: request.ByOAuthClient, WaivesGrant: servesAResource,
			SingleFields: singleFields("token", "token_type_hint"),
			Ops:          request.Ops{acl.Update: request.Write(fields, revoke)},
		},
		{
			Path: request.OAuthTokenPath, Entrance: request.ByOAuthClient,
			SingleFields: singleFields("grant_type", "scope", "subject_token", "subject_token_type", "actor_token",
				"actor_token_type", "requested_token_type", "mount", "role"),
			PlainFields: []string{"subject_token_type", "scope", "audience", "resource", "mount", "role"},
			Ops:         request.Ops{acl.Update: request.Read(refuseBearer)},
		},
	}
}

// refuseBearer handles the token endpoint for a caller with a token. Authenticate responds to
// clients with credentials.
func refuseBearer(*request.Context) (*wire.Response, error) { return nil, errNoCredentials }

// inspectField looks up the field "token". It returns nil if that is no live token.
func inspectField(rq *request.Context) (*request.InspectedToken, error) {
	id := rq.Fields.Text("token")
	if id == "" {
		return nil, apierror.BadRequest("the body needs the parameter token")
	}
	return rq.Tokens().Inspect(token.ID(id), "")
}

func looksLikeJWT(text string) bool {
	return strings.HasPrefix(text, "eyJ") && strings.Count(text, ".") == 2
}

// introspect implements RFC 7662. It does not tell why a token is inactive. A token that lacks a
// scope of the field "scope" is inactive, because some gateways leave that check to the server.
// An active token pays as for a request. A JWT does not, because its token has paid for it.
func (a *api) introspect(rq *request.Context) (*wire.Response, error) {
	address := rq.Fields.Text("client_address")
	client, err := netip.ParseAddr(address)
	if err != nil && address != "" {
		return nil, apierror.BadRequest("client_address must be an IP address")
	}
	required := requiredScopes(rq)
	server, err := readResourceServer(rq, "audience")
	if err != nil {
		return nil, err
	}
	home, err := acceptedNamespace(rq)
	if err != nil {
		return nil, err
	}
	charge, err := wantsCharge(rq)
	if err != nil {
		return nil, err
	}
	t, claims, err := server.inspect(rq, home, address)
	if err != nil {
		return nil, err
	}
	mayBeJWT := claims == nil && home.ID == namespace.Root && !rq.Auth.WithoutGrant
	if mayBeJWT && looksLikeJWT(rq.Fields.Text("token")) {
		server.bearerID = bearerClient(rq)
		if claims, err = a.verifyIdentityToken(rq, rq.Fields.Text("token"), server); err != nil && !apierror.IsRefusal(err) {
			return nil, err
		}
	}
	active := claims != nil && hasScopes(claims, required)
	if !active && rq.State.Local {
		return nil, apierror.ErrStale
	}
	if active && charge && t != nil {
		if active, err = chargeToken(rq, home, t, claims); err != nil {
			return nil, err
		}
	}
	if t != nil {
		rq.Usage().Count(&t.Record, active, rq.Usage().ReportedOrigin(client))
	}
	if !active {
		return &wire.Response{PlainBody: map[string]any{"active": false}}, nil
	}
	claims["active"] = true
	server.confirm(claims)
	return &wire.Response{PlainBody: claims}, nil
}

// wantsCharge returns the parameter "charge", which is true unless the request says false. The query
// counts too, because many gateways can configure only the URL.
func wantsCharge(rq *request.Context) (bool, error) {
	var sent []bool
	if rq.Fields.Has("charge") {
		sent = append(sent, rq.Fields.Boolean("charge"))
	}
	for _, text := range valuesOf(rq.Input.HTTP.URL.Query(), "charge") {
		charge, err := strconv.ParseBool(text)
		if err != nil {
			return false, apierror.BadRequest("charge must be true or false")
		}
		sent = append(sent, charge)
	}
	waived := slices.Contains(sent, false)
	if waived && slices.Contains(sent, true) {
		return false, apierror.BadRequest("the request has different values of charge: send one")
	}
	return !waived, nil
}

// chargeToken takes a use and a unit of the budgets from an active token of the namespace home, and
// updates its claims. It reports false if the token can no longer pay.
func chargeToken(
	rq *request.Context, home *namespace.Namespace, t *request.InspectedToken, claims map[string]any,
) (paid bool, err error) {
	hasPaidAsCaller := t.Record.Hash == rq.Caller.Hash
	switch {
	case !t.IsMetered(), hasPaidAsCaller:
		return true, nil
	case rq.State.Local:
		return false, apierror.ErrStale
	}
	rq.Inside(home, func() { paid, err = rq.Meter().ChargeInspected(t, token.ID(rq.Fields.Text("token"))) })
	if t.Record.UseLimited() {
		claims["num_uses"] = t.Record.UsesLeft
	}
	return paid, err
}

// acceptedNamespace returns the only namespace whose tokens can be active. The query counts too, because many
// gateways can configure only the URL.
func acceptedNamespace(rq *request.Context) (*namespace.Namespace, error) {
	path := rq.Fields.Text("namespace")
	for _, inQuery := range valuesOf(rq.Input.HTTP.URL.Query(), "namespace") {
		if path = cmp.Or(path, inQuery); path != inQuery {
			return nil, apierror.BadRequest("the request names different namespaces: send one")
		}
	}
	n := rq.Names().FindNamespace(path)
	if n == nil {
		return nil, apierror.BadRequest("namespace %.128q: want the path of a namespace, such as red/dev", path)
	}
	return n, nil
}

// inspect looks up the field "token" among the tokens of a namespace. claims is nil unless the token is active.
func (s *resourceServer) inspect(
	rq *request.Context, home *namespace.Namespace, address string,
) (t *request.InspectedToken, claims map[string]any, err error) {
	subjects := subjectKind(rq)
	rq.Inside(home, func() {
		if t, err = inspectField(rq); t == nil {
			return
		}
		served := servedURI(rq, &rq.Caller, &t.Record)
		s.named = cmp.Or(s.named, served)
		switch {
		case rq.Auth.WithoutGrant && served == "":
			t = nil
		case t.InDoubt:
			err = request.ErrInDoubt
		case s.isActive(rq, t, address):
			claims = describe(rq, new(rq.Tokens().VouchedWithPolicies(&t.Record, token.ID(rq.Fields.Text("token")))), subjects)
		}
	})
	return t, claims, err
}

// isActive reports whether a live token is valid for a bearer at address, and records the use if
// so. A token with bound CIDRs needs an address, because OAuth2 clients would not check them.
func (s *resourceServer) isActive(rq *request.Context, t *request.InspectedToken, address string) bool {
	a := t.Admission(rq, request.PolicyGate)
	a.Address = net.JoinHostPort(address, "0")
	return s.admit(rq, a) == request.NoGate
}

// describe returns the members of the introspection response for an active token.
func describe(rq *request.Context, rec *token.Record, subjects string) map[string]any {
	claims := map[string]any{"token_type": "Bearer", "username": rec.DisplayName, "iat": rq.Clock().Time(rec.Created).Unix()}
	setScope(claims, rec.Policies)
	if !rq.InRoot() {
		claims["namespace_path"] = rq.Namespace.Path
	}
	if subject := subjectOf(rq, rec, subjects); subject != "" {
		claims["sub"] = subject
	}
	if deadline := earliestDeadline(rq, rec); deadline != 0 {
		claims["exp"] = rq.Clock().Time(deadline).Unix()
	}
	if len(rec.Meta) > 0 {
		claims["meta"] = rec.Meta
	}
	setOwner(claims, rq.Node.VouchedOwner(rec))
	setClientID(rq, claims, rec.Access())
	if limits := rq.Node.ShownLimits(rec); limits != nil {
		claims["limits"] = limits
	}
	constraints := rec.Constraints.Unpack()
	setConstraintClaims(claims, constraints)
	if len(constraints.Audience) > 0 {
		claims["aud"] = constraints.Audience
	}
	if rec.UseLimited() {
		claims["num_uses"] = rec.UsesLeft
	}
	return claims
}

// setOwner adds the members that describe the entity of a token, if it has one.
func setOwner(claims map[string]any, o fsm.Owner) {
	if o.ID != "" {
		claims["entity_id"] = o.ID
	}
	if o.Name != "" {
		claims["owner"], claims["groups"] = o.Name, wire.OrEmpty(o.Groups)
	}
}

// revoke implements RFC 7009. An unknown token is no error. Neither a binding nor an audience keeps a
// client from ending a token that has leaked.
func revoke(rq *request.Context) (*wire.Response, error) {
	id := token.ID(rq.Fields.Text("token"))
	if rq.Auth.WithoutGrant {
		return revokeServed(rq, id)
	}
	if _, err := rq.Tokens().BarAdoption(id); err != nil {
		return nil, err
	}
	t, err := inspectField(rq)
	if err != nil {
		return nil, err
	}
	if request.IsBatchToken(id) || t == nil && looksLikeJWT(string(id)) {
		return nil, newError(http.StatusBadRequest, "unsupported_token_type",
			"batch and identity tokens cannot be revoked: revoke the token that issued them")
	}
	if err := rq.KeyResolver().RequireCurrentHash(id); err != nil {
		return nil, err
	}
	return rq.CommitAndRespond(rq.KeyResolver().RevocationOf(id), &wire.Response{PlainBody: struct{}{}})
}

// revokeServed is revoke for the server of a resource, which may end the consents to it and their children.
func revokeServed(rq *request.Context, id token.ID) (*wire.Response, error) {
	done := &wire.Response{PlainBody: struct{}{}}
	rec, alive := rq.Tokens().Find(fsm.Target{Token: rq.KeyResolver().TokenHash(id)})
	switch {
	case id == "":
		return nil, apierror.BadRequest("the body needs the parameter token")
	case !alive && !rq.State.BarrierPassed:
		return nil, apierror.ErrStale // the replica may lack the token
	case !alive:
		return done, nil
	case servedURI(rq, &rq.Caller, &rec) == "":
		return nil, apierror.ErrPermissionDenied
	}
	return rq.CommitAndRespond(rq.KeyResolver().RevocationOf(id), done)
}
