package oauthapi

import (
	"cmp"

	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// authorizePagePath is followed by the name of a provider in the address of its page, as in Vault.
const authorizePagePath = "/ui/vault/identity/" + idtoken.ProviderPrefix

func (a *api) providerDiscoveryRoutes() []request.Route {
	described := request.With(publishedProvider, a.providerMetadata)
	return []request.Route{
		publicDocument(providerRoute+"/.well-known/keys", request.With(publishedProvider, a.providerKeys)),
		publicDocument(providerRoute+"/.well-known/openid-configuration", described),
		publicDocument(metadataPath+providerURLPath+"{name}", described),
	}
}

func publishedProvider(rq *request.Context) (*provider, error) {
	p, err := loadProvider(rq, rq.PathVariable("name"))
	if p == nil {
		return nil, cmp.Or[error](err, apierror.ErrNotFound)
	}
	return p, nil
}

// providerKeys publishes the keys of the provider's clients.
func (a *api) providerKeys(rq *request.Context, p *provider) (*wire.Response, error) {
	settings := rq.Scope().Settings()
	keys, keysErr := a.cache.Keys(settings)
	clients, err := a.clients.Clients(settings)
	if err := cmp.Or(keysErr, err); err != nil {
		return nil, err
	}
	used := clients.KeysOf(p.Provider)
	return publish(rq, keys.Only(func(name string) bool { return used[name] }))
}

// providerMetadata describes a provider, both for RFC 8414 and for OpenID Connect discovery.
func (a *api) providerMetadata(rq *request.Context, p *provider) (*wire.Response, error) {
	clients, err := a.clients.Clients(rq.Scope().Settings())
	if err != nil {
		return nil, err
	}
	return &wire.Response{MaxAge: metadataMaxAge, PlainBody: map[string]any{
		"issuer":                 p.issuer(),
		"jwks_uri":               p.issuer() + "/.well-known/keys",
		"authorization_endpoint": p.base + authorizePagePath + p.name + authorizeSuffix,
		"token_endpoint":         p.issuer() + tokenSuffix,
		"userinfo_endpoint":      p.issuer() + userInfoSuffix,
		"registration_endpoint":  p.issuer() + registrationSuffix,

		"scopes_supported":         append(p.Scopes, idtoken.OpenIDScope),
		"claims_supported":         []string{},
		"grant_types_supported":    []string{codeGrant},
		"response_types_supported": []string{"code"},
		"response_modes_supported": []string{"query"},
		"subject_types_supported":  []string{"public"},

		"id_token_signing_alg_values_supported": idtoken.Algorithms,
		"token_endpoint_auth_methods_supported": []string{"none", "client_secret_basic", "client_secret_post"},
		"code_challenge_methods_supported":      []challengeMethod{hashedChallenge, plainChallenge},
		"request_parameter_supported":           false,
		"request_uri_parameter_supported":       false,

		"authorization_response_iss_parameter_supported": true,
		"client_id_metadata_document_supported":          hasMetadataClient(clients, p),
	}}, nil
}
