// Package client is the HTTP client of the command line. It takes the flags and environment
// variables of Vault's CLI. Connection failures and error responses carry exit code 2.
package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	api "github.com/tokengrove/grove/httpapi/client"
)

// Limits of a client.
const (
	DefaultTimeout   = 60 * time.Second
	DefaultRetries   = 3
	maxRetryAfter    = 30 * time.Second
	MaxResponseBytes = 512 << 20
)

// Client sends API requests to one server.
type Client struct {
	Addr, Token    string
	http           *http.Client
	idempotencyKey string // sent as Idempotency-Key with every write; "": none
	repeatsAlone   bool   // the request of Repeat is too large to be combined
	WrapTTL        string // TTL for response wrapping; "": no wrapping
	header         http.Header
	noRedirects    bool
	timeoutIsSet   bool // by the user
	maxAttempts    int  // 0: DefaultRetries+1
	offers         *undoOffers

	// helperToken, if set, overrides Token. Call LoadToken before reading Token, and write it with SetToken.
	helperToken   func() (string, error)
	serverAddress string // as the user wrote it, for the token helper
}

// New returns a client with default settings for the server at the URL addr.
func New(addr, token string) *Client {
	return &Client{Addr: addr, Token: token, http: newHTTPClient(nil)}
}

// SetTransport makes later requests use t.
func (c *Client) SetTransport(t http.RoundTripper) { c.http.Transport = t }

// SetHeader adds a header to later requests.
func (c *Client) SetHeader(name, value string) {
	header := http.Header{}
	maps.Copy(header, c.header) // copies of the client share the old one
	header.Set(name, value)
	c.header = header
}

const namespaceHeader = "X-Vault-Namespace"

// Namespace returns the path of the namespace that requests go to, which is "" for the root namespace.
func (c *Client) Namespace() string { return c.header.Get(namespaceHeader) }

// InNamespace returns a copy of the client whose requests go to the namespace at path.
func (c *Client) InNamespace(path string) *Client {
	other := *c
	other.header = c.header.Clone()
	if other.header.Del(namespaceHeader); path != "" {
		other.SetHeader(namespaceHeader, path)
	}
	return &other
}

// ExtendTimeout lets later requests take longer by d.
func (c *Client) ExtendTimeout(d time.Duration) { c.http.Timeout += d }

// ExtendDefaultTimeout is ExtendTimeout, unless the user has set a timeout.
func (c *Client) ExtendDefaultTimeout(d time.Duration) {
	if !c.timeoutIsSet {
		c.ExtendTimeout(d)
	}
}

// EnsureIdempotencyKey makes later writes safe to repeat. It returns their key, which is random
// unless the user has chosen one.
func (c *Client) EnsureIdempotencyKey() string {
	c.idempotencyKey = cmp.Or(c.idempotencyKey, rand.Text())
	return c.idempotencyKey
}

// HasIdempotencyKey reports whether writes are sent with a key.
func (c *Client) HasIdempotencyKey() bool { return c.idempotencyKey != "" }

// Preparatory returns a client for the requests that a command needs to build its main one. They
// are never wrapped, have no idempotency key, and are sent even if PrintsOnly holds.
func (c *Client) Preparatory() *Client {
	plain, sender := *c, *c.http
	if p, ok := sender.Transport.(printer); ok {
		sender.Transport = p.preparatory()
	}
	plain.http, plain.WrapTTL, plain.idempotencyKey = &sender, "", ""
	return &plain
}

// WithoutRetries is Preparatory for a request that is not worth a wait.
func (c *Client) WithoutRetries() *Client {
	once := c.Preparatory()
	once.maxAttempts = 1
	return once
}

func newHTTPClient(t *tls.Config) *http.Client {
	return &http.Client{
		Timeout: DefaultTimeout,
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSClientConfig: t, ExpectContinueTimeout: time.Second,
		},
		// Client.send follows redirects itself.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// Call sends a JSON request to a path below /v1/ and retries as mayRepeat allows. For an error
// response, the returned error wraps an *APIError.
func (c *Client) Call(ctx context.Context, method, path string, query url.Values, body any) (*Response, error) {
	var payload []byte
	if body != nil {
		var err error
		if payload, err = json.Marshal(body); err != nil {
			return nil, fmt.Errorf("encoding the request: %w", err)
		}
	}
	target, err := c.url(path, query)
	if err != nil {
		return nil, err
	}
	wrap := c.wrapTTLFor(method, path)
	for try := 1; ; try++ {
		if c.sendsKey(method) && api.BuildsSecondState(method, path) {
			c.http.CloseIdleConnections() // net/http repeats a request with a key if a reused connection breaks
		}
		a, err := c.callOnce(ctx, method, target, payload, wrap)
		if a == nil || !c.mayRepeat(method, path, a) || try == cmp.Or(c.maxAttempts, DefaultRetries+1) {
			return a, err
		}
		select {
		case <-time.After(a.retryAfter):
		case <-ctx.Done():
			return a, err
		}
	}
}

// mayRepeat reports whether a request can be sent again without taking effect twice. That needs a
// 503 of Grove itself, or an idempotency key. Reads are no exception: they may issue credentials,
// or spend a use.
func (c *Client) mayRepeat(method, path string, a *Response) bool {
	return a.noEffect ||
		a.status == http.StatusServiceUnavailable && c.sendsKey(method) && !api.BuildsSecondState(method, path)
}

func (c *Client) sendsKey(method string) bool {
	return c.idempotencyKey != "" && method != http.MethodGet && method != "LIST"
}

func (c *Client) url(below string, query url.Values) (string, error) {
	u, err := url.Parse(c.Addr)
	if err != nil {
		return "", fmt.Errorf("address %q: %w", c.Addr, err)
	}
	u.Path = path.Join("/", u.Path, "v1", below) // the server routes clean paths only
	u.RawQuery = query.Encode()
	return u.String(), nil
}

func (c *Client) callOnce(ctx context.Context, method, target string, payload []byte, wrap string) (*Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(payload))
	if err != nil {
		return nil, fmt.Errorf("request: %w", err)
	}
	if err := c.setAuthHeaders(req); err != nil {
		return nil, err
	}
	if c.sendsKey(method) {
		req.Header.Set("Idempotency-Key", c.idempotencyKey)
	}
	if wrap != "" {
		req.Header.Set("X-Vault-Wrap-TTL", wrap)
	}
	if len(payload) > 0 {
		req.Header.Set("Content-Type", contentType(method))
	}
	resp, err := c.send(c.http, req)
	if err != nil {
		return nil, err
	}
	return readResponse(resp, method, target)
}

func contentType(method string) string {
	if method == http.MethodPatch {
		return "application/merge-patch+json"
	}
	return "application/json"
}

// Writes to wrapPath exist only to be wrapped, so they get a default TTL.
const (
	wrapPath       = "sys/wrapping/wrap"
	defaultWrapTTL = "5m"
)

// wrapTTLFor returns the wrapping TTL of a request, or "" for no wrapping.
func (c *Client) wrapTTLFor(method, path string) string {
	if c.WrapTTL == "" && strings.Trim(path, "/") == wrapPath && (method == "PUT" || method == "POST") {
		return defaultWrapTTL
	}
	return c.WrapTTL
}
