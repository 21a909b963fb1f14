package oauthapi

import (
	"cmp"
	"net/http"
	"slices"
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
	settings := rq.Scope().Settings()
	c, err := idtoken.LoadClient(settings, rec.Access().Client)
	switch {
	case err != nil:
		return nil, err
	case c == nil || !slices.Contains(rec.Constraints.Audience(), c.ID):
		return nil, newError(http.StatusForbidden, "access_denied", "the client of the access token is deleted")
	case !p.Allows(c.ID):
		return nil, newError(http.StatusForbidden, "access_denied", notAllowedAtProvider)
	}
	person := personOf(rq, rec)
	if err := checkAssignment(rq, c, person, http.StatusForbidden, "access_denied"); err != nil {
		return nil, err
	}
	scopes := p.Supported(strings.Fields(rec.Meta[scopeMeta]))
	claims, err := idtoken.ScopeClaims(settings, scopes, person, rq.Clock().Time(rq.State.Now))
	if err != nil {
		return nil, err
	}
	claims["sub"] = person.ID()
	return &wire.Response{PlainBody: claims}, nil
}
