package oauthapi

import (
	"cmp"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// actorRoute admits and charges the token of an actor. Acting needs no grant, because it gives no right.
var actorRoute = &request.Route{
	Path: request.OAuthTokenPath, Entrance: request.ByToken, Ops: request.Ops{acl.Update: request.Read(checkActor)},
}

// checkActor refuses tokens that are made to be handed to another party, which would act under the name
// of their sender.
func checkActor(rq *request.Context) (*wire.Response, error) {
	switch c := rq.Caller.Constraints; {
	case rq.Caller.HasPolicy(policy.Wrapping):
		return nil, apierror.BadRequest("a wrapping token cannot act")
	case len(c.Actors()) > 0:
		return nil, apierror.BadRequest("the token acts for another party: send the actor's own token")
	case len(c.Audience()) > 0, len(c.Scope()) > 0, rq.Caller.Limits.Narrowed():
		return nil, apierror.BadRequest("a token that is narrowed by an audience, a scope, inline rules, " +
			"addresses or a depth cannot act: send the actor's own token")
	case actorName(rq) == "":
		return nil, apierror.BadRequest("a batch token has no accessor to name the actor: use a service token")
	}
	return nil, nil
}

// actorName returns the "sub" of the caller in the claim "act". A client is named by its role, because
// its role ID may be enough to log in.
func actorName(rq *request.Context) string {
	if rq.Input.EphemeralLogin {
		return "client:" + rq.Caller.Meta["role_name"]
	}
	return subjectOf(rq, &rq.Caller, subjectKind(rq))
}

// identifyActor verifies the client and actor_token, which are both optional. The last of them is the
// actor. A client ID without a secret proves nothing, and is ignored.
func (x *exchange) identifyActor(id, secret string) error {
	if err := x.admitClient(id, secret); err != nil || x.form.actor == "" {
		return err
	}
	done, err := x.admitActor(request.Input{Token: x.form.actor})
	return refuseParameter("actor_token", done, err)
}

func (x *exchange) admitClient(id, secret string) error {
	in := request.Input{Token: x.rq.Input.Token}
	switch {
	case secret != "" && in.Token != "":
		return errTwoMethods
	case secret != "":
		auth, err := logInClient(x.rq, id, secret, func(path string, data map[string]any) (*wire.Auth, error) {
			rs, _, err := x.serve(nil, request.Input{Path: path, Data: data, EphemeralLogin: true})
			return CompletedLogin(rs, err)
		})
		if err != nil {
			return err
		}
		in = request.Input{Token: auth.ClientToken, EphemeralLogin: true}
	case in.Token == "", in.Token == token.ID(x.form.subject), in.Token == x.form.actor:
		return nil
	}
	_, err := x.admitActor(in)
	if isFinalRefusal(err) {
		return invalidClient(describeError(err))
	}
	return err
}

// admitActor makes a token the actor. Its binding passes to the result.
func (x *exchange) admitActor(in request.Input) (*request.Context, error) {
	in.Path = actorRoute.Path
	_, done, err := x.serve(actorRoute, in)
	if c := &x.terms.Constraints; err == nil {
		x.actor = &done.Caller
		c.Actors = []string{actorName(done)}
		c.Binding = cmp.Or(request.CurrentBinding(done, done.Caller.Constraints.Binding()), c.Binding)
		x.terms.Clients = append(x.terms.Clients, done.Origins().Caller()...)
	}
	return done, err
}
