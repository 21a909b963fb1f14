package oauthapi

import (
	"cmp"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// exchangedTTL is the TTL of an exchanged child. OAuth2 clients exchange again and rarely revoke, so
// their tokens would pile up with the default TTL.
const exchangedTTL = "1h"

var exchangeFeature = request.Feature{Name: "token exchange", Since: fsm.ConstraintsVersion}

// Subrequest serves one of the requests of which an exchange consists, with the gates, charges and audit
// records of any request. rt is nil for the route of in.Path. It also returns the finished context.
type Subrequest func(rt *request.Route, in request.Input) (*wire.Response, *request.Context, error)

// exchange is a token exchange in progress.
type exchange struct {
	rq    *request.Context
	serve Subrequest
	form  *exchangeForm
	terms request.Exchange
	actor *token.Record // nil if there is none
}

// IsExchange reports whether a request asks for a token exchange.
func IsExchange(rq *request.Context) bool {
	return rq.Path == request.OAuthTokenPath && rq.Input.Data["grant_type"] == exchangeGrant
}

// Exchange implements RFC 8693. It makes the request that the subject could make itself: a Grove token
// creates a child, and a JWT logs in. An exchange therefore needs no right of its own, and grants none.
// The exception is a consent: only the AppRole of its resource can exchange it, and needs no grant.
func Exchange(rq *request.Context, serve Subrequest) (*wire.Response, error) {
	id, secret, err := takeCredentials(rq)
	if err := cmp.Or(checkRequest(rq), err); err != nil {
		return nil, err
	}
	form, err := parseExchange(rq.Input.Data, rq.Input.HTTP.URL.Query())
	if err != nil {
		return nil, err
	}
	if err := rq.Barrier(); err != nil {
		return nil, err
	}
	if err := exchangeFeature.Check(rq.Node); err != nil {
		return nil, newError(http.StatusBadRequest, "unsupported_grant_type", err.Error())
	}
	rq.Scope().View(rq.ReadClock)
	x := &exchange{rq: rq, serve: serve, form: form}
	x.terms.Constraints = token.Constraints{Scope: form.scope, Audience: form.audience}
	if err := x.identifyActor(id, secret); err != nil {
		return nil, err
	}
	// The access tokens of other issuers are often JWTs, and so are some imported keys.
	if form.subjectType != accessTokenType || looksLikeJWT(form.subject) && !rq.Tokens().IsLive(form.subject) {
		return x.logIn()
	}
	return x.createChild()
}

// createChild exchanges a Grove token.
func (x *exchange) createChild() (*wire.Response, error) {
	if x.form.mount != "" || x.form.role != "" {
		return nil, apierror.BadRequest("mount and role select the login of a JWT, and subject_token is none")
	}
	x.terms.Resource = x.servedURI()
	data := map[string]any{"ttl": exchangedTTL}
	if len(x.form.audience) > 0 { // policies can constrain this field
		var audience []any
		for _, name := range x.form.audience {
			audience = append(audience, name)
		}
		data["audience"] = audience
	}
	rs, done, err := x.serve(nil, request.Input{
		Path: "auth/token/create", Token: token.ID(x.form.subject), Data: data, Exchange: &x.terms,
	})
	if err != nil && done.Auth.RefusedBy == request.PolicyGate {
		return nil, apierror.BadRequest("subject_token may not create this child: it needs the capability update " +
			"on auth/token/create, with the parameters ttl and audience")
	} else if err != nil {
		return nil, refuseParameter("subject_token", done, err)
	}
	auth, now := rs.Auth, max(done.State.Now, rs.Auth.Created) // a repeated request gets an older token
	lifetime := time.Duration(auth.LeaseDuration)*time.Second - now.Sub(auth.Created)
	if end := earliestDeadline(done, &done.Caller); end != 0 {
		lifetime = min(lifetime, end.Sub(now))
	}
	policies := request.WithinScope(auth.Policies, done.Caller.Constraints.Scope())
	if auth.Limits.Summary().RuleSets > 0 {
		policies = nil // as in an introspection
	}
	return x.respond(auth.ClientToken, int64(max(lifetime, 0)/time.Second), policies), nil
}

func (x *exchange) respond(id token.ID, seconds int64, policies []string) *wire.Response {
	body := map[string]any{
		"access_token": id, "issued_token_type": accessTokenType, "token_type": "Bearer", "expires_in": seconds,
	}
	setScope(body, request.WithinScope(policies, x.form.scope))
	return &wire.Response{PlainBody: body}
}

// refuseParameter translates the error of the subrequest for a parameter (RFC 8693, 2.2.2).
func refuseParameter(name string, done *request.Context, err error) error {
	if e, ok := errors.AsType[*request.ExchangeError](err); ok {
		return newError(http.StatusBadRequest, e.Code, e.Error())
	}
	if !isFinalRefusal(err) {
		return err
	}
	switch done.Auth.RefusedBy {
	case request.TokenGate:
		return apierror.BadRequest("%s is unknown, expired, revoked or used up", name)
	case request.AddressGate:
		return apierror.BadRequest("%s is bound to other addresses", name)
	}
	return apierror.BadRequest("%s: %s", name,
		strings.Replace(describeError(err), "permission denied ", "permission denied: ", 1))
}
