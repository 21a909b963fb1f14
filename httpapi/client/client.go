// Package client calls Grove in the ways that Vault's client cannot: reads that wait for a log
// index, writes with an idempotency key, cached checks of other parties' tokens, and many
// calls in one request. It imports only the standard library.
//
// Calls are spread over all addresses, and avoid a node that is slow or fails. A request that a node cannot
// answer is repeated at another one. After three rounds, or when its context ends, the request fails. A request
// that is only late is also sent to another node, if that can neither charge nor apply it twice.
package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	retryPause      = 250 * time.Millisecond
	defaultTimeout  = 10 * time.Second
	idleConnections = 64
	maxResponse     = 64 << 20
	statusUnhealthy = 474 // of sys/health
)

// ErrOutcomeUnknown marks a failed write that may have been applied.
var ErrOutcomeUnknown = errors.New("whether the write was applied is unknown")

var errNeedsGateway = errors.New(
	"grove: a caller's certificate needs a Gateway whose trusted_addresses include this service")

// Config configures a Client.
type Config struct {
	// Addresses are the URLs of nodes of one cluster, such as "https://grove-1:8200".
	Addresses []string
	// Token authorizes reads, writes and the event stream.
	Token string
	// Namespace is the path of the namespace of all reads and writes, such as "red/dev"; "" means the root
	// namespace. Allowed and Require accept only the tokens of exactly that namespace.
	Namespace string
	// CacheSize is the number of decisions that Allowed keeps; 0 turns the cache off. It needs
	// a Token of the root namespace with read and sudo on sys/grove/events.
	CacheSize int
	// Gateway optionally names a gateway whose trusted_addresses include this service; see
	// AllowedFrom.
	Gateway string
	// Audience is the name of this service; "" means the audience of Gateway. A token that has an audience
	// is refused unless that includes the name.
	Audience string
	// CallerCertificate returns the certificate whose key the sender of a request has proved, or nil.
	// Without it, Require refuses tokens that are bound to a certificate. PeerCertificate suits a service
	// that no proxy precedes. It needs Gateway.
	CallerCertificate func(*http.Request) *x509.Certificate
	// Combine sends concurrent checks and token operations together, which saves most of their cost. A lone
	// call does not wait for others.
	Combine bool
	// ErrorLog receives the reason for each 503 of a handler of Require; nil means the standard logger.
	ErrorLog *log.Logger
	// Timeout limits one attempt at one node; 0 means 10 seconds.
	Timeout time.Duration
	// Transport sends the requests; nil trusts the system's certificate authorities.
	Transport http.RoundTripper
}

// namespace returns "" for every spelling of the root namespace.
func (c *Config) namespace() string {
	if path := strings.Trim(c.Namespace, "/"); path != "root" {
		return path
	}
	return ""
}

// Validate reports the first invalid field.
func (c Config) Validate() error {
	switch {
	case len(c.Addresses) == 0:
		return errors.New("grove: Addresses needs at least one URL")
	case c.CacheSize < 0 || c.Timeout < 0:
		return errors.New("grove: CacheSize and Timeout must not be negative")
	case c.CacheSize > 0 && c.Token == "":
		return errors.New("grove: CacheSize needs a Token that may read sys/grove/events")
	case strings.ContainsFunc(c.namespace(), func(r rune) bool { return r <= ' ' || r > '~' }):
		return fmt.Errorf("grove: Namespace %q: want a path such as red/dev", c.Namespace)
	case c.CallerCertificate != nil && c.Gateway == "":
		return errNeedsGateway
	}
	for _, address := range c.Addresses {
		u, err := url.Parse(address)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" ||
			strings.ContainsAny(address, "?#") {
			return fmt.Errorf("grove: address %q: want a URL such as https://grove-1:8200", address)
		}
	}
	return nil
}

// Client calls one cluster. It is safe for concurrent use.
type Client struct {
	config    Config
	transport http.RoundTripper // used directly, so that no token follows a redirect
	baseURLs  []string
	balancer  *balancer
	cache     *cache
	combiners []*combiner // by node; nil without Config.Combine
	stop      context.CancelFunc
	stream    sync.WaitGroup
}

// New returns a client without waiting for a connection. The caller must close it.
func New(config Config) (*Client, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	c := &Client{config: config, transport: config.Transport, cache: newCache(config.CacheSize), stop: stop}
	if c.transport == nil {
		c.transport = &http.Transport{
			Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: idleConnections, IdleConnTimeout: time.Minute,
		}
	}
	for node, address := range config.Addresses {
		c.baseURLs = append(c.baseURLs, strings.TrimSuffix(address, "/")+"/v1/")
		if config.Combine {
			c.combiners = append(c.combiners, &combiner{client: c, node: node})
		}
	}
	c.balancer = newBalancer(len(c.baseURLs), func(node int) bool { return c.isHealthy(ctx, node) })
	if config.CacheSize > 0 {
		c.stream.Go(func() { c.followEvents(ctx) })
	}
	return c, nil
}

// Close ends the event stream and closes the client's own idle connections.
func (c *Client) Close() {
	c.stop()
	c.stream.Wait()
	c.balancer.close()
	if c.config.Transport == nil {
		c.transport.(*http.Transport).CloseIdleConnections()
	}
}

// Response is a successful answer.
type Response struct {
	Data          json.RawMessage `json:"data"`
	Auth          json.RawMessage `json:"auth"`
	LeaseID       string          `json:"lease_id"`
	LeaseDuration int             `json:"lease_duration"` // seconds
	Warnings      []string        `json:"warnings"`
	Index         uint64          `json:"-"` // the log index of a write, for ReadAt
	Replayed      bool            `json:"-"` // an earlier request with the same key had the effect

	brief *decision // replaces Data if a combined request has asked for that
}

// Error is an answer with a status other than 2xx.
type Error struct {
	Status   int      `json:"-"`
	Messages []string `json:"errors"`
}

// Error returns the status and the messages.
func (e *Error) Error() string {
	return fmt.Sprintf("status %d: %s", e.Status, cmp.Or(strings.Join(e.Messages, "; "), http.StatusText(e.Status)))
}

// throttledError marks the *Error of an answer that tells when to try again.
type throttledError struct {
	error
	retryAfter string
}

func (e throttledError) Unwrap() error { return e.error }

func withRetryAfter(e *Error, h http.Header) error {
	if after := h.Get("Retry-After"); after != "" {
		return throttledError{e, after}
	}
	return e
}

// statusOf returns the HTTP status of an error, or 0 if no answer arrived.
func statusOf(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Status
	}
	return 0
}

// Read is a linearizable read. Like all paths, path is the escaped part of the URL after /v1/.
func (c *Client) Read(ctx context.Context, path string) (*Response, error) {
	return c.call(ctx, c.newRequest(http.MethodGet, path, ""))
}

// ReadAt reads a node's own state, as soon as the node has applied the given log index. It saves
// the question to the leader, but may miss later writes.
func (c *Client) ReadAt(ctx context.Context, path string, index uint64) (*Response, error) {
	rq := c.newRequest(http.MethodGet, path, "")
	rq.index = strconv.FormatUint(index, 10)
	return c.call(ctx, rq)
}

// Write posts body as JSON. All attempts and calls with the same idempotency key take effect once.
// A token can use 1,000 keys a day. Without a key, a write that may have been applied is not
// repeated, and neither is one for which BuildsSecondState holds. Pass no key with a batch token,
// for logins, or for requests that bypass the log, such as sys/step-down: Grove keeps none for them.
func (c *Client) Write(ctx context.Context, path string, body any, key string) (rs *Response, err error) {
	rq := c.newRequest(http.MethodPost, path, key)
	if body != nil {
		if rq.body, err = json.Marshal(body); err != nil {
			return nil, fmt.Errorf("grove: body for %s: %w", path, err)
		}
	}
	return c.call(ctx, rq)
}

// Delete deletes path. key is an idempotency key, as for Write.
func (c *Client) Delete(ctx context.Context, path, key string) (*Response, error) {
	return c.call(ctx, c.newRequest(http.MethodDelete, path, key))
}

// request is a request that can be repeated at any node.
type request struct {
	method, path string
	token, key   string
	index        string // that a stale read waits for
	brief        string // the short form of a check's answer that suffices, if the request is combined
	body         []byte
	writes       bool
	repeatUntil  time.Time // ends all attempts but the first; zero: no limit
}

func (c *Client) newRequest(method, path, key string) request {
	return request{method: method, path: path, token: c.config.Token, key: key, writes: method != http.MethodGet}
}

// mayRepeat reports whether a write may be sent again while its outcome is unknown.
func (rq *request) mayRepeat() bool { return rq.key != "" && !BuildsSecondState(rq.method, rq.path) }

func (rq *request) header() http.Header {
	h := http.Header{"X-Vault-Token": {rq.token}}
	if rq.key != "" {
		h.Set("Idempotency-Key", rq.key)
	}
	if rq.index != "" {
		h.Set("X-Grove-Index", rq.index)
		h.Set("X-Grove-Consistency", "stale")
	}
	return h
}

// isHealthy asks a node whether it serves. The refusal of a proxy that hides the route counts as a yes.
func (c *Client) isHealthy(ctx context.Context, node int) bool {
	_, err := c.attemptAlone(ctx, node, request{method: http.MethodGet, path: "sys/health"})
	return isDecided(err) && statusOf(err) != statusUnhealthy
}

// attempt sends a request to one node and decodes the answer.
func (c *Client) attempt(ctx context.Context, node int, rq request) (*Response, error) {
	if c.combiners != nil && rq.isCombinable() {
		return c.combiners[node].attempt(ctx, rq)
	}
	return c.attemptAlone(ctx, node, rq)
}

func (c *Client) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, cmp.Or(c.config.Timeout, defaultTimeout))
}

func (c *Client) attemptAlone(ctx context.Context, node int, rq request) (*Response, error) {
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	answer, err := c.send(ctx, node, rq)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	rs := &Response{Replayed: answer.Header.Get("Idempotency-Replayed") == "true"}
	rs.Index, _ = strconv.ParseUint(answer.Header.Get("X-Grove-Index"), 10, 64) // 0 if absent
	if answer.StatusCode == http.StatusNoContent {
		return rs, nil
	}
	return rs, decodeBody(answer, rs)
}

// send returns an answer with status 2xx, or an error.
func (c *Client) send(ctx context.Context, node int, rq request) (*http.Response, error) {
	body := rq.body
	if rq.writes && len(body) == 0 {
		body = []byte("{}")
	}
	r, err := http.NewRequestWithContext(ctx, rq.method, c.baseURLs[node]+rq.path, bytes.NewReader(body))
	if err != nil {
		return nil, &Error{http.StatusBadRequest, []string{err.Error()}}
	}
	r.Header = rq.header()
	// A check names its namespace in the body, and only the root namespace has events.
	if path := c.config.namespace(); path != "" && rq.path != authorizePath && !strings.HasPrefix(rq.path, eventsPath) {
		r.Header.Set("X-Vault-Namespace", path)
	}
	if rq.key != "" {
		// net/http silently repeats such a request, unless it has a body that cannot be read again.
		// The repetition would hide an unknown outcome.
		r.GetBody = nil
	}
	answer, err := c.transport.RoundTrip(r)
	if err != nil || answer.StatusCode/100 == 2 {
		return answer, err
	}
	defer answer.Body.Close()
	refusal := &Error{Status: answer.StatusCode}
	page, _ := io.ReadAll(io.LimitReader(answer.Body, maxResponse))
	json.Unmarshal(page, refusal) // the error page of a proxy has only its status
	if IsGroveUnavailable(answer, page) || hadNoEffect(answer.Header) {
		return nil, unavailableError{refusal}
	}
	return nil, withRetryAfter(refusal, answer.Header)
}

func decodeBody(answer *http.Response, into any) error {
	const maxPresized = 1 << 20
	body := bytes.NewBuffer(make([]byte, 0, min(max(0, answer.ContentLength), maxPresized)+bytes.MinRead))
	if _, err := body.ReadFrom(http.MaxBytesReader(nil, answer.Body, maxResponse)); err != nil {
		return err
	}
	return json.Unmarshal(body.Bytes(), into)
}

// pause waits for d, and reports false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
