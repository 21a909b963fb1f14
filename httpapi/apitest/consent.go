package apitest

import (
	"crypto/sha256"
	"encoding/base64"
)

// The values of the client "agent" and the resource "notes" of AddResource.
const (
	ProviderPath  = DefaultProvider + "/"
	AgentRedirect = "https://agent.example/callback"
	ResourceURI   = "https://notes.example/mcp"
	ResourcePath  = "sys/grove/oauth2/resources/notes"
	CodeVerifier  = "a-verifier-of-at-least-forty-three-characters"
)

// AddResource registers the public client "agent", whose ID is "agent-id", and the resource "notes" with
// the given fields.
func (s *Server) AddResource(fields Obj) {
	s.Helper()
	s.Post(RootID, "identity/oidc/config", Obj{"issuer": "https://grove.example"}).Want(200)
	s.Post(RootID, "identity/oidc/key/fast", Obj{"algorithm": "EdDSA", "allowed_client_ids": "*"}).Want(204)
	s.Post(RootID, "identity/oidc/client/agent", Obj{
		"client_id": "agent-id", "client_type": "public", "key": "fast", "assignments": "allow_all",
		"redirect_uris": Arr{AgentRedirect, "http://127.0.0.1/callback"},
	}).Want(204)
	s.Post(RootID, ResourcePath, Merged(Obj{"uri": ResourceURI, "clients": "agent"}, fields)).Want(204)
}

// AskForCode sends an authorization request of the client "agent" for a login. more replaces or adds
// parameters.
func (s *Server) AskForCode(login string, more Obj) *Response {
	s.Helper()
	challenge := sha256.Sum256([]byte(CodeVerifier))
	return s.Post(login, ProviderPath+"authorize", Merged(Obj{
		"client_id": "agent-id", "redirect_uri": AgentRedirect, "response_type": "code", "state": "s",
		"code_challenge": base64.RawURLEncoding.EncodeToString(challenge[:]), "code_challenge_method": "S256",
	}, more))
}

// RedeemCode sends a token request of the client "agent".
func (s *Server) RedeemCode(code string, more Obj) *Response {
	s.Helper()
	return s.Post("", ProviderPath+"token", Merged(Obj{
		"grant_type": "authorization_code", "client_id": "agent-id", "redirect_uri": AgentRedirect, "code": code,
		"code_verifier": CodeVerifier,
	}, more))
}

// SignInToken signs a login in at the client "agent", and returns the access token.
func (s *Server) SignInToken(login string) string {
	s.Helper()
	code := s.AskForCode(login, Obj{"scope": "openid"}).Want(200).Text("code")
	return s.RedeemCode(code, nil).Want(200).Text("access_token")
}

// ConsentCode allows all that the consent page would show for scope, and returns the code.
func (s *Server) ConsentCode(login, scope string) string {
	s.Helper()
	asked := Obj{"resource": ResourceURI, "scope": scope}
	shown := s.AskForCode(login, asked).Want(200)
	approval := Obj{"approved_scope": shown.Text("consent.scope"), "approved_until": shown.Text("consent.expire_time")}
	return s.AskForCode(login, Merged(approval, asked)).Want(200).Text("code")
}

// ConsentToken redeems a ConsentCode.
func (s *Server) ConsentToken(login, scope string) string {
	s.Helper()
	return s.RedeemCode(s.ConsentCode(login, scope), Obj{"resource": ResourceURI}).Want(200).Text("access_token")
}

// ExchangeAsClient exchanges a token as the OAuth2 client "shop", unless headers replace Authorization.
func (s *Server) ExchangeAsClient(subject, moreForm string, headers ...string) *Response {
	s.Helper()
	const form = "grant_type=urn:ietf:params:oauth:grant-type:token-exchange" +
		"&subject_token_type=urn:ietf:params:oauth:token-type:access_token&subject_token="
	return s.OAuth("token", form+subject+moreForm, headers...)
}
