package oauthapi

import (
	"cmp"
	"time"

	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// The times for which verifiers may cache the public documents. The time of the keys is short,
// because a verifier trusts a withdrawn key for that long.
const (
	metadataMaxAge = time.Hour
	keysMaxAge     = 5 * time.Minute
)

func (a *api) discoveryRoutes() []request.Route {
	return []request.Route{
		publicDocument(identityPath+".well-known/keys", a.publishedKeys),
		publicDocument(identityPath+".well-known/openid-configuration", metadata(issuerPath)),
		// RFC 8414 puts the issuer's path behind the well-known one. Clients that know only the
		// server's address expect that address as the issuer.
		publicDocument(metadataPath+issuerPath, metadata(issuerPath)),
		publicDocument(metadataPath, metadata("")),
	}
}

// publicDocument returns a route that needs no token. Its read barrier keeps a lagging node from
// missing a new key or publishing a withdrawn one.
func publicDocument(pattern string, document request.Handler) request.Route {
	read := func(rq *request.Context) (*wire.Response, error) {
		if err := rq.Barrier(); err != nil {
			return nil, err
		}
		rq.Scope().View(rq.ReadClock)
		return document(rq)
	}
	return request.Route{Path: pattern, Entrance: request.Public, Ops: request.Ops{acl.Read: request.Read(read)}}
}

func (a *api) publishedKeys(rq *request.Context) (*wire.Response, error) {
	keys, err := a.cache.Keys(rq.Scope().Settings())
	if err != nil {
		return nil, err
	}
	return publish(rq, keys)
}

// publish returns public keys, which may be cached until the next rotation at most. An empty set is
// never cached, so that the first key is found at once.
func publish(rq *request.Context, keys idtoken.KeySet) (*wire.Response, error) {
	body, err := keys.Published(rq.State.Now)
	rs := &wire.Response{RenderedBody: body}
	for _, k := range keys.ByName {
		if keys.Publishes(k) {
			untilRotation := max(k.Rotated.Add(k.RotationPeriod).Sub(rq.State.Now), time.Second)
			rs.MaxAge = min(cmp.Or(rs.MaxAge, keysMaxAge), untilRotation)
		}
	}
	return rs, err
}

// metadata describes the issuer at a path, both for RFC 8414 and for OpenID Connect discovery.
func metadata(pathOfIssuer string) request.Handler {
	return func(rq *request.Context) (*wire.Response, error) {
		base, err := baseURL(rq)
		endpoints, methods := base+"/v1/"+oauthPath, []string{"client_secret_basic", "client_secret_post"}
		return &wire.Response{MaxAge: metadataMaxAge, PlainBody: map[string]any{
			"issuer":                 base + pathOfIssuer,
			"jwks_uri":               base + issuerPath + "/.well-known/keys",
			"token_endpoint":         endpoints + "token",
			"introspection_endpoint": endpoints + "introspect",
			"revocation_endpoint":    endpoints + "revoke",

			"grant_types_supported":    []string{grantType, exchangeGrant},
			"response_types_supported": []string{"id_token"},
			"subject_types_supported":  []string{"public"},

			"id_token_signing_alg_values_supported":         idtoken.Algorithms,
			"token_endpoint_auth_methods_supported":         append(methods, "none"),
			"introspection_endpoint_auth_methods_supported": methods,
			"revocation_endpoint_auth_methods_supported":    methods,
			"tls_client_certificate_bound_access_tokens":    true,
		}}, err
	}
}
