package oauthapi

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

func userInfoRoute() request.Route {
	read := request.Read(request.With(requestedProvider, userInfo))
	return request.Route{
		Path: providerRoute + userInfoSuffix, Entrance: request.Public, Ops: request.Ops{acl.Read: read, acl.Update: read},
	}
}

var errInvalidAccessToken = newError(http.StatusUnauthorized, "invalid_token",
	"send the live access token of a sign-in at this provider in the header Authorization, as a Bearer token")

// userInfo returns the present claims about the person of an access token, if she could still sign in.
func userInfo(rq *request.Context, p *provider) (*wire.Response, error) {
	bearer, _ := request.BearerToken(rq.Input.Header("Authorization"))
	rec, err := admitSignIn(rq, token.ID(bearer), p.name)
	if rec == nil {
		return nil, cmp.Or(err, errInvalidAccessToken)
	}
	person := rq.Node.PersonOf(rec)
	scopes := p.Supported(strings.Fields(rec.Meta[scopeMeta]))
	claims, err := idtoken.ScopeClaims(rq.Scope().Settings(), scopes, person, rq.Clock().Time(rq.State.Now))
	if err != nil {
		return nil, err
	}
	claims["sub"] = person.ID()
	return &wire.Response{PlainBody: claims}, nil
}
