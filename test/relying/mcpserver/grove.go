package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/modelcontextprotocol/go-sdk/auth"
)

// consentKey is the key of the caller's token in auth.TokenInfo.Extra.
const consentKey = "consent"

// grove sends the requests of a resource to Grove.
type grove struct {
	address, resource string
	roleID, secretID  string
}

// verify introspects a token. It caches nothing, so a consent that has ended fails the next request.
func (g *grove) verify(ctx context.Context, token string, r *http.Request) (*auth.TokenInfo, error) {
	var claims struct {
		Active     bool
		Sub, Scope string
		Aud        []string
		Exp        int64
	}
	// A login may be bound to addresses. Behind a proxy, take the agent's address from the proxy's header.
	agent, _, _ := net.SplitHostPort(r.RemoteAddr)
	if err := g.post(ctx, "introspect", url.Values{"token": {token}, "client_address": {agent}}, &claims); err != nil {
		return nil, err
	}
	// MCP forbids a server to accept a token that was not issued for it.
	if !claims.Active || !slices.Contains(claims.Aud, g.resource) {
		return nil, auth.ErrInvalidToken
	}
	return &auth.TokenInfo{
		UserID: claims.Sub, Scopes: strings.Fields(claims.Scope), Expiration: time.Unix(claims.Exp, 0),
		Extra: map[string]any{consentKey: token},
	}, nil
}

// exchange returns a child of a consent. Grove's API accepts that child, but not the consent itself.
// The child lives for up to an hour, so a busy server should keep it for further calls.
func (g *grove) exchange(ctx context.Context, consent string) (string, error) {
	var answer struct {
		AccessToken string `json:"access_token"`
	}
	err := g.post(ctx, "token", url.Values{
		"grant_type":         {"urn:ietf:params:oauth:grant-type:token-exchange"},
		"subject_token":      {consent},
		"subject_token_type": {"urn:ietf:params:oauth:token-type:access_token"},
	}, &answer)
	return answer.AccessToken, err
}

// revoke ends a child with its leases, also if the agent has hung up. It would otherwise count against the
// person's quota for an hour.
func (g *grove) revoke(ctx context.Context, child string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	if err := g.post(ctx, "revoke", url.Values{"token": {child}}, new(struct{})); err != nil {
		log.Print(err)
	}
}

// post sends a form to an OAuth2 endpoint, with the credentials of the AppRole.
func (g *grove) post(ctx context.Context, endpoint string, form url.Values, answer any) error {
	target := g.address + "/v1/sys/grove/oauth2/" + endpoint
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, target, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.SetBasicAuth(url.QueryEscape(g.roleID), url.QueryEscape(g.secretID))
	return send(r, answer)
}

// read reads a path of Grove's API with a token.
func (g *grove) read(ctx context.Context, token, path string, answer any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, g.address+"/v1/"+path, nil)
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+token)
	return send(r, answer)
}

func send(r *http.Request, answer any) error {
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		reason, _ := io.ReadAll(response.Body) // the status suffices
		return fmt.Errorf("%s: %s: %s", r.URL.Path, response.Status, reason)
	}
	return json.NewDecoder(response.Body).Decode(answer)
}
