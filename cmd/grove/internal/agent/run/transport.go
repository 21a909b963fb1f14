package run

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/client"
)

// transport lets the agent's packages, which use Vault's client, send their requests as the command line does.
type transport struct {
	client *client.Client
	// increment, if set, is the TTL that each renewal asks for. Without one, a renewal repeats the last
	// TTL, which the command may have raised for a lease.
	increment time.Duration
	// onToken, if set, gets the token of each response that has one.
	onToken func(tokenTerms)
}

// tokenTerms are fields of a response's auth. Vault's client drops num_uses.
type tokenTerms struct {
	Seconds int `json:"lease_duration"`
	Uses    int `json:"num_uses"`
}

// vaultClient returns a client with the token of t.client.
func (t transport) vaultClient() (*api.Client, error) {
	c, err := api.NewClient(&api.Config{Address: t.client.Addr, HttpClient: &http.Client{Transport: t}})
	if err != nil {
		return nil, err
	}
	c.SetToken(t.client.Token)
	c.ClearNamespace()
	c.SetWrappingLookupFunc(func(_, _ string) string { return "" }) // it would obey VAULT_WRAP_TTL
	return c, nil
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	renews := strings.HasSuffix(r.URL.Path, renewPath) || strings.HasSuffix(r.URL.Path, renewLeasePath)
	if renews && t.increment > 0 {
		r = withIncrement(r, t.increment)
	}
	response, err := t.client.RoundTrip(r)
	if err != nil || t.onToken == nil {
		return response, err
	}
	body, err := client.ReadBody(response.Body)
	if response.Body.Close(); err != nil {
		return nil, err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	var envelope struct{ Auth *tokenTerms }
	if json.Unmarshal(body, &envelope) == nil && envelope.Auth != nil {
		t.onToken(*envelope.Auth)
	}
	return response, nil
}

func withIncrement(r *http.Request, increment time.Duration) *http.Request {
	fields := map[string]any{}
	if r.Body != nil {
		_ = json.NewDecoder(r.Body).Decode(&fields) // Vault's client has encoded it
		r.Body.Close()
	}
	fields["increment"] = int(increment.Seconds())
	body, _ := json.Marshal(fields)
	r = r.Clone(r.Context())
	r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	r.Body, _ = r.GetBody()
	r.ContentLength = int64(len(body))
	return r
}
