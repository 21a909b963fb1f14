package client

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// tokenlessPaths ignore the token of a request. They work while the token helper is locked or broken.
var tokenlessPaths = []string{
	"sys/health", "sys/init", "sys/seal-status", "sys/unseal", "sys/leader", "sys/grove/cluster",
	"sys/storage/raft/join", "sys/generate-root/attempt", "sys/generate-root/update", "sys/decode-token",
}

// UseTokenHelper makes the token of the user's helper take precedence over Token. The helper may ask
// for a passphrase, so it runs only when a token is needed, and once for all copies of the client.
func (c *Client) UseTokenHelper(ctx context.Context, env *process.Env) {
	address := c.serverAddress
	c.helperToken = sync.OnceValues(func() (string, error) { return AskTokenHelper(ctx, env, address) })
}

// TokenHelper is FindTokenHelper for the server of this client.
func (c *Client) TokenHelper(env *process.Env) (*TokenHelper, error) {
	return FindTokenHelper(env, c.serverAddress)
}

// SetToken makes later requests use token, or none for "", whatever the token helper has.
func (c *Client) SetToken(token string) { c.Token, c.helperToken = token, nil }

// LoadToken asks the token helper now. Afterwards, Token is the token that requests use.
func (c *Client) LoadToken() error {
	token, err := c.currentToken()
	if err == nil {
		c.SetToken(token)
	}
	return err
}

// HasTokenOf reports whether the failed request was sent with the token of this client.
func (c *Client) HasTokenOf(e *APIError) bool {
	if !e.HadToken() {
		return false // the token helper may not have run, and must not ask for a passphrase now
	}
	token, err := c.currentToken()
	return err == nil && token == e.token
}

func (c *Client) currentToken() (string, error) {
	if c.helperToken == nil {
		return c.Token, nil
	}
	token, err := c.helperToken()
	return cmp.Or(token, c.Token), err
}

func (c *Client) setAuthHeaders(req *http.Request) (err error) {
	token := c.Token
	if _, path, _ := strings.Cut(req.URL.Path, "/v1/"); !slices.Contains(tokenlessPaths, path) {
		if token, err = c.currentToken(); err != nil {
			return err
		}
	}
	req.Header.Set("X-Vault-Request", "true")
	if token != "" {
		req.Header.Set("X-Vault-Token", token)
	}
	return nil
}
