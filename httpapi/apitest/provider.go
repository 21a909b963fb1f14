package apitest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
)

// The addresses of a SignIn.
const (
	DefaultProvider = "identity/oidc/provider/default"
	WikiCallback    = "https://wiki.example/callback"
)

// SignIn has a client "wiki" of the default provider, and bob, who has logged in at the mount "people".
type SignIn struct {
	*Server
	ClientID, ClientSecret string
	Bob, Entity            string // the token of the login, and the ID of its entity
}

// AddSignIn creates a SignIn. client has further fields of the client, whose key is "fast".
func (s *Server) AddSignIn(client ...Obj) *SignIn {
	s.Helper()
	s.Configure(AllEngines)
	s.RaiseClusterVersion()
	s.Post(RootID, "identity/oidc/config", Obj{"issuer": "https://grove.example"}).Want(200)
	s.Post(RootID, "identity/oidc/key/fast", Obj{"algorithm": "ES256", "allowed_client_ids": "*"}).Want(204)
	s.Post(RootID, "identity/oidc/client/wiki",
		Merged(Obj{"key": "fast", "redirect_uris": WikiCallback, "assignments": "allow_all"}, client...)).Want(204)
	s.CreateBob("people", Obj{"token_ttl": "100h"})
	wiki, login := s.Get(RootID, "identity/oidc/client/wiki").Want(200), s.Login("people", "pw").Want(200)
	secret, _ := wiki.At("data.client_secret").(string)
	return &SignIn{s, wiki.Text("data.client_id"), secret, login.Text("auth.client_token"), login.Text("auth.entity_id")}
}

// Authorize asks for a code as bob. more replaces or adds parameters.
func (s *SignIn) Authorize(more ...Obj) *Response {
	s.Helper()
	return s.Post(s.Bob, DefaultProvider+"/authorize", Merged(Obj{
		"client_id": s.ClientID, "redirect_uri": WikiCallback, "response_type": "code", "scope": "openid", "state": "s",
	}, more...))
}

// Code returns the code of a successful Authorize.
func (s *SignIn) Code(more ...Obj) string {
	s.Helper()
	return s.Authorize(more...).Want(200).Text("code")
}

// Redeem posts a code with the client's credentials. more replaces or adds parameters.
func (s *SignIn) Redeem(code string, more ...Obj) *Response {
	s.Helper()
	form := url.Values{}
	for name, value := range Merged(Obj{ // order: Encode sorts
		"grant_type": "authorization_code", "code": code, "redirect_uri": WikiCallback,
		"client_id": s.ClientID, "client_secret": s.ClientSecret,
	}, more...) {
		form.Set(name, fmt.Sprint(value))
	}
	return s.Call("POST", "", DefaultProvider+"/token", form.Encode(), "Content-Type", "application/x-www-form-urlencoded")
}

// UserInfo reads the claims of an access token.
func (s *SignIn) UserInfo(accessToken string) *Response {
	s.Helper()
	return s.Call("GET", "", DefaultProvider+"/userinfo", nil, "Authorization", "Bearer "+accessToken)
}

// IDClaims returns the claims of the response's ID token as a response. It does not check the signature.
func (a *Response) IDClaims() *Response {
	a.Helper()
	_, rest, _ := strings.Cut(a.Want(200).Text("id_token"), ".")
	encoded, _, _ := strings.Cut(rest, ".")
	payload, err := base64.RawURLEncoding.DecodeString(encoded)
	claims := &Response{T: a.T, What: "ID token of " + a.What, Status: a.Status, Raw: string(payload)}
	if err != nil || json.Unmarshal(payload, &claims.Body) != nil {
		a.Fatalf("%s: got no JWT: %s", a.What, a.Raw)
	}
	return claims
}

// OAuthError ends the test unless the response has this status, and checks its error code.
func (a *Response) OAuthError(status int, code string) *Response {
	a.Helper()
	return a.Want(status).Is("error", code)
}
