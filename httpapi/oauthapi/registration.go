package oauthapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const registrationSuffix = "/register"

// maxRegisteredURIs bounds the comparisons that a stranger can cause. Programs send up to four URIs.
const maxRegisteredURIs = 64

func (a *api) registrationRoute() request.Route {
	fields := engine.Fields{"redirect_uris": engine.Array, "client_name": engine.Text}
	return request.Route{
		Path: providerRoute + registrationSuffix, Entrance: request.Public, PlainFields: []string{"redirect_uris"},
		Ops: request.Ops{acl.Update: request.Query(fields, a.register)},
	}
}

// register serves programs that insist on dynamic registration (RFC 7591). It stores nothing, and returns a
// client that an administrator has registered. The program's name only decides between several such clients.
func (a *api) register(rq *request.Context) (*wire.Response, error) {
	p, err := requestedProvider(rq)
	if err != nil {
		return nil, err
	}
	uris := rq.Fields.Strings("redirect_uris")
	if len(uris) == 0 || len(uris) > maxRegisteredURIs {
		return nil, badRequest("invalid_redirect_uri", "redirect_uris must have 1 to %d URIs", maxRegisteredURIs)
	}
	settings := rq.Scope().Settings()
	clients, err := a.clients.Clients(settings)
	if err != nil {
		return nil, err
	}
	program := strings.ReplaceAll(rq.Fields.Text("client_name"), " ", "-") // no name of a client has a space
	var names []string
	var chosen *idtoken.Client
	for _, c := range clients.All {
		isForeign := func(uri string) bool { return !c.AllowsRedirect(uri) }
		matches := c.IsPublic() && p.Allows(c.ID) && !slices.ContainsFunc(uris, isForeign)
		if !matches || len(resourcesOfClient(settings, c.Name)) == 0 {
			continue
		}
		if strings.EqualFold(c.Name, program) {
			return registered(c, uris), nil
		}
		names = append(names, c.Name)
		chosen = c
	}
	switch len(names) {
	case 0:
		return nil, badRequest("invalid_redirect_uri", "an administrator must register a public client with the "+
			"redirect_uris %s, and add it to a resource", request.ListNames(uris))
	case 1:
		return registered(chosen, uris), nil
	}
	return nil, badRequest("invalid_client_metadata", "several clients have these redirect_uris: "+
		"send one of their names as client_name, or configure its client_id: %s", request.ListNames(names))
}

func registered(c *idtoken.Client, uris []string) *wire.Response {
	return &wire.Response{Status: http.StatusCreated, PlainBody: map[string]any{
		"client_id": c.ID, "client_name": c.Name, "redirect_uris": uris, "token_endpoint_auth_method": "none",
		"grant_types": []string{codeGrant}, "response_types": []string{"code"},
	}}
}

// hasMetadataClient reports whether a provider allows a client whose ID is the URL of a metadata document.
// Programs prefer such an ID to their registration once discovery announces the feature.
func hasMetadataClient(clients idtoken.ClientSet, p *provider) bool {
	return slices.ContainsFunc(clients.All, func(c *idtoken.Client) bool {
		return strings.HasPrefix(c.ID, "https://") && p.Allows(c.ID)
	})
}
