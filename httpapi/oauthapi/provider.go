package oauthapi

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/httpapi/request"
)

const (
	// providerURLPath is followed by the name of a provider in its issuer.
	providerURLPath = "/v1/identity/" + idtoken.ProviderPrefix
	providerRoute   = "identity/" + idtoken.ProviderPrefix + "{name}"
	authorizeSuffix = "/authorize"
	tokenSuffix     = "/token"
	userInfoSuffix  = "/userinfo"
)

func (a *api) providerRoutes() []request.Route {
	return slices.Concat(a.providerSettingRoutes(), a.clientRoutes(), a.providerDiscoveryRoutes(), a.authorizeRoutes(),
		[]request.Route{a.codeRoute(), a.registrationRoute(), userInfoRoute()})
}

// ServesApplications reports whether rt is an endpoint that the applications of a provider call with
// credentials of their own. Its handler needs a read barrier before it. rt may be nil.
func ServesApplications(rt *request.Route) bool {
	if rt == nil {
		return false
	}
	suffix, _ := strings.CutPrefix(rt.Path, providerRoute)
	return suffix == tokenSuffix || suffix == userInfoSuffix || suffix == registrationSuffix
}

// WritesByGet reports whether a GET of rt stands for its POST, with the parameters in the query. OAuth2
// demands that of the authorization endpoint, which stores a code. rt may be nil.
func WritesByGet(rt *request.Route) bool {
	return rt != nil && rt.Path == providerRoute+authorizeSuffix
}

// provider is an idtoken.Provider with its address.
type provider struct {
	*idtoken.Provider
	name string
	base string // scheme, host and port
}

// loadProvider returns a provider, or nil.
func loadProvider(rq *request.Context, name string) (*provider, error) {
	stored, err := idtoken.Load[idtoken.Provider](rq.Scope().Settings(), idtoken.ProviderPrefix+name)
	if stored == nil {
		return nil, err
	}
	p := &provider{Provider: stored, name: name, base: stored.Issuer}
	if p.base == "" {
		if p.base, err = baseURL(rq); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// requestedProvider returns the provider of a request to one of its OAuth2 endpoints.
func requestedProvider(rq *request.Context) (*provider, error) {
	p, err := loadProvider(rq, rq.PathVariable("name"))
	if p == nil && err == nil {
		return nil, badRequest("invalid_request", "provider not found: check the issuer in the application")
	}
	return p, err
}

func (p *provider) issuer() string { return p.base + providerURLPath + p.name }

// checkAssignment returns a refusal with that status and code unless a person may sign in at a client.
func checkAssignment(rq *request.Context, c *idtoken.Client, person *request.EntityValues, status int, code string) error {
	groups, _ := person.Groups()
	admitted, err := c.Admits(rq.Scope().Settings(), person.ID(), groups)
	if err == nil && !admitted {
		return newError(status, code, "no assignment of the client "+c.Name+" names this person or one of "+
			"her groups: ask an administrator")
	}
	return err
}
