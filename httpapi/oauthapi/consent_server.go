package oauthapi

import (
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// servesAResource reports whether the caller has logged in with the AppRole of a resource. It then
// needs no grant to introspect and revoke the consents to that resource.
func servesAResource(rq *request.Context) bool {
	if rq.Caller.Meta["role_name"] == "" {
		return false
	}
	for r := range allResources(rq.Scope().Settings()) {
		if r.IsServedBy(&rq.Caller) {
			return true
		}
	}
	return false
}

// servedURI returns the URI of the resource of rec, if rec is a consent or the child of one, and if
// server has logged in with the AppRole of that resource. Otherwise it returns "".
func servedURI(rq *request.Context, server, rec *token.Record) string {
	access := rec.Access()
	if access.Kind != token.Consent && access.Kind != token.Exchanged {
		return ""
	}
	if r := request.LoadResource(rq.Scope().Settings(), access.Target); r.IsServedBy(server) {
		return r.URI
	}
	return ""
}

// setClientID adds the ID of the client that has obtained an access token.
func setClientID(rq *request.Context, claims map[string]any, access token.Access) {
	if access.Kind == "" {
		return
	}
	if c, _ := idtoken.LoadClient(rq.Scope().Settings(), access.Client); c != nil {
		claims["client_id"] = c.ID
	}
}

// servedURI returns request.Exchange.Resource for the subject and the actor of an exchange.
func (x *exchange) servedURI() string {
	if x.actor == nil {
		return ""
	}
	subject, _ := x.rq.Tokens().Find(fsm.Target{Token: x.rq.KeyResolver().TokenHash(token.ID(x.form.subject))})
	return servedURI(x.rq, x.actor, &subject)
}
