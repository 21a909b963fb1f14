// Package oauthapi lets other systems check tokens through standard protocols: the OAuth2 endpoints
// below sys/grove/oauth2, and Vault's identity tokens and OpenID Connect provider below identity/oidc.
//
// Contract: every check is linearizable, unless a listener with stale_reads finds the token active. URLs
// in responses come from the replicated state, never from the request, so they are equal on all nodes.
package oauthapi

import (
	"encoding/json"
	"path"
	"slices"

	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

const (
	oauthPath    = "sys/grove/oauth2/"
	identityPath = "identity/oidc/"
	issuerPath   = "/v1/identity/oidc"
	metadataPath = request.WellKnown + "oauth-authorization-server"
)

// api holds the state that the handlers share.
type api struct {
	cache   idtoken.KeyCache
	clients idtoken.ClientCache
}

// Routes returns the routes of this package.
func Routes() []request.Route {
	a := new(api)
	return slices.Concat(a.oauthRoutes(), a.identityTokenRoutes(), a.discoveryRoutes(), configRoutes(), a.keyRoutes(),
		roleRoutes(), a.providerRoutes(), resourceRoutes())
}

var validName = lazyregexp.New(`^\w([\w.-]*\w)?$`)

// collection returns the routes of the settings below prefix, which is also their path below
// identity/. Their list has only names, unless ops has that operation.
func collection(prefix string, ops request.Ops) []request.Route {
	list, hasList := ops[acl.List]
	delete(ops, acl.List)
	if !hasList {
		list = request.Read(func(rq *request.Context) (*wire.Response, error) {
			return wire.List(idtoken.Names(rq.Scope().Settings(), prefix), "identity")
		})
	}
	exists := func(rq *request.Context, v fsm.ScopeView) bool {
		return idtoken.Exists(v.Settings(), prefix+path.Base(rq.Path))
	}
	return []request.Route{
		{Path: "identity/" + prefix, Ops: request.Ops{acl.List: list}},
		{Path: "identity/" + prefix + "{name}", Exists: exists, Ops: ops},
	}
}

// loadForWrite returns the member of a collection that the request names, or defaults if it is new.
func loadForWrite[T any](rq *request.Context, settings setting.Table, prefix string, defaults *T) (*T, error) {
	name := rq.Fields.Text("name")
	v, err := idtoken.Load[T](settings, prefix+name)
	switch {
	case err != nil:
		return nil, err
	case (v != nil) != rq.Auth.TargetExists:
		return nil, apierror.ErrStale // created or deleted since the ACL check
	case v != nil:
		return v, nil
	case !validName.MatchString(name):
		return nil, apierror.BadRequest("invalid name %.256q: use letters, digits and underscores, "+
			"with dots or dashes between them", name)
	}
	return defaults, nil
}

// save proposes v, on the condition that key and the dependencies are still as in settings.
func save(rq *request.Context, settings setting.Table, key string, v any, dependencies ...string) error {
	value, err := json.Marshal(v)
	if err != nil {
		return err
	}
	reads := []setting.Read{settings.Read(key)}
	for _, d := range dependencies {
		reads = append(reads, settings.Read(d))
	}
	return rq.PutSetting(key, value, reads...)
}

// linearizable makes a handler ignore the client's permission for a stale read. Only a listener can give that
// permission, and only to an operation with Local.
func linearizable(h request.Handler) request.Handler {
	return func(rq *request.Context) (*wire.Response, error) {
		if rq.State.Staleness >= 0 && !rq.State.Local {
			return nil, apierror.ErrStale
		}
		return h(rq)
	}
}

func identityData(data map[string]any) *wire.Response {
	return &wire.Response{Data: data, MountType: "identity"}
}
