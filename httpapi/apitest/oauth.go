package apitest

import (
	"encoding/base64"

	"github.com/tokengrove/grove/engine/approle"
	"github.com/tokengrove/grove/httpapi"
)

// AddOAuthClient enables AppRole with the client "shop", whose secret is "s3cret".
func (s *Server) AddOAuthClient(role Obj, change ...func(*httpapi.Config)) *Server {
	s.Helper()
	s.Configure(append(change, func(c *httpapi.Config) { c.Engines.Methods["approle"] = approle.New() })...)
	s.RaiseClusterVersion()
	s.Post(RootID, "sys/auth/approle", Obj{"type": "approle"}).Want(204)
	s.Put(RootID, "sys/policies/acl/oauth",
		Obj{"policy": `path "sys/grove/oauth2/*" { capabilities = ["update"] }`}).Want(204)
	s.Post(RootID, "auth/approle/role/shop", Merged(Obj{"role_id": "shop", "token_policies": "oauth"}, role)).Want(204)
	s.Post(RootID, "auth/approle/role/shop/custom-secret-id", Obj{"secret_id": "s3cret"}).Want(200)
	return s
}

// BasicAuth returns the value of an Authorization header.
func BasicAuth(credentials string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(credentials))
}

// OAuth posts a form as the client "shop", unless headers replace Authorization.
func (s *Server) OAuth(endpoint, form string, headers ...string) *Response {
	s.Helper()
	defaults := []string{"Content-Type", "application/x-www-form-urlencoded", "Authorization", BasicAuth("shop:s3cret")}
	return s.Call("POST", "", "sys/grove/oauth2/"+endpoint, form, append(defaults, headers...)...)
}

// IdentityToken returns a signed token of the role "r" for a token.
func (s *Server) IdentityToken(id string) string {
	s.Helper()
	return s.Get(id, "identity/oidc/token/r").Want(200).Text("data.token")
}
