package client

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

const (
	authorizePath = "sys/grove/authorize"
	// maxToken leaves room for the other headers in the 64 KiB that a node reads.
	maxToken = 60 << 10
	// chargeWindow is the time for which Grove charges a request ID only once.
	chargeWindow = 30 * time.Second
)

// The short forms of an answer in a combined request.
const (
	briefDecision = "decision"
	briefCaller   = "caller"
)

// Peer describes the sender of a token.
type Peer struct {
	// Address is the zero value if it is unknown.
	Address netip.Addr
	// Certificate is nil unless the sender has proved that it has the key, as in a TLS handshake.
	Certificate *x509.Certificate
}

func (p Peer) rawCertificate() []byte {
	if p.Certificate == nil {
		return nil
	}
	return p.Certificate.Raw
}

// question is the body of a request to sys/grove/authorize.
type question struct {
	path, capability string
	from             Peer
}

// encode returns the body with a new request ID.
func (q question) encode(gateway, audience, namespace string) []byte {
	b := make([]byte, 0, len(q.path)+len(gateway)+160)
	b = appendJSONString(append(b, `{"path":`...), q.path)
	b = appendJSONString(append(b, `,"capability":`...), q.capability)
	b = appendJSONString(append(b, `,"client_address":`...), q.from.Address.String())
	if gateway != "" {
		b = appendJSONString(append(b, `,"gateway":`...), gateway)
	}
	if audience != "" {
		b = appendJSONString(append(b, `,"audience":`...), audience)
	}
	if namespace != "" {
		b = appendJSONString(append(b, `,"namespace":`...), namespace)
	}
	if raw := q.from.rawCertificate(); raw != nil {
		b = appendJSONString(append(b, `,"client_certificate":`...), base64.StdEncoding.EncodeToString(raw))
	}
	return append(appendJSONString(append(b, `,"charge":true,"request_id":`...), rand.Text()), '}')
}

// decision is the data of its answer. Token is nil for an invalid token, and in briefDecision.
type decision struct {
	Allowed bool `json:"allowed"`
	Token   *struct {
		Caller
		Type       string    `json:"type"`
		Limited    bool      `json:"limited"`
		Budget     *struct{} `json:"budget"`
		ExpireTime time.Time `json:"expire_time"`
	} `json:"token"`
}

// Caller describes a valid token. Its values must not be changed, because the cache shares them.
type Caller struct {
	Accessor    string            `json:"accessor"`
	DisplayName string            `json:"display_name"`
	Meta        map[string]string `json:"meta"`
	EntityID    string            `json:"entity_id"`
	// Namespace is the path of the token's namespace, such as "red/dev/", and "" for the root namespace.
	Namespace string `json:"namespace_path,omitempty"`
}

// Allowed reports whether a token is valid and has a capability on a path, such as "read" on
// "app/shop/orders/7". A positive answer consumes one use of a use-limited token. Tokens that are bound
// to a network or a certificate are refused; see AllowedFrom and AllowedFor. An error means that Grove
// has not decided.
//
// With a cache, revocations, new locks and changes of policies take effect within a second, also
// if the network fails. A token's expiry takes effect at once, that of an ancestor when the leader
// has logged it. An existing lock that begins to match as time passes takes up to ten seconds.
// Limited, batch and invalid tokens are never cached, nor are tokens with a budget. A positive answer
// takes one unit from that budget, and an empty budget is an error with the status 429.
func (c *Client) Allowed(ctx context.Context, token, capability, path string) (bool, error) {
	return c.AllowedFrom(ctx, netip.IPv4Unspecified(), token, capability, path)
}

// AllowedFrom is Allowed for a token that came from an address. The token's bound CIDRs must
// include that address, and also the service's own unless Config.Gateway trusts the service.
func (c *Client) AllowedFrom(ctx context.Context, from netip.Addr, token, capability, path string) (bool, error) {
	_, allowed, err := c.check(ctx, Peer{Address: from}, token, capability, path, briefDecision)
	return allowed, err
}

// AllowedFor is AllowedFrom for a sender that may have a certificate, which needs Config.Gateway.
func (c *Client) AllowedFor(ctx context.Context, from Peer, token, capability, path string) (bool, error) {
	if from.Certificate != nil && c.config.Gateway == "" {
		return false, errNeedsGateway
	}
	if !from.Address.IsValid() {
		from.Address = netip.IPv4Unspecified()
	}
	_, allowed, err := c.check(ctx, from, token, capability, path, briefDecision)
	return allowed, err
}

// check returns no Caller for an invalid token, and need not return one for briefDecision.
func (c *Client) check(
	ctx context.Context, from Peer, token, capability, path, brief string,
) (_ *Caller, allowed bool, err error) {
	if token == "" || len(token) > maxToken || strings.ContainsFunc(token, unicode.IsControl) {
		return nil, false, nil
	}
	if !utf8.ValidString(path) { // JSON would turn it into another path
		return nil, false, fmt.Errorf("grove: path %q: want UTF-8", path)
	}
	var key cacheKey
	var entry cacheEntry
	cached := c.config.CacheSize > 0
	if cached {
		brief = "" // an entry needs the type and the limits of the token
		// The audience and the namespace are the same in all questions of a client.
		key = sha256.Sum256(fmt.Appendf(nil, "%q %q %q %s %s", token, capability, path, from.Address,
			from.rawCertificate()))
		var found bool
		if entry, found = c.cache.get(key); found {
			return entry.caller, entry.allowed, nil
		}
	}
	d, err := c.authorize(ctx, token, brief, question{path, capability, from})
	t := d.Token
	if err != nil || t == nil {
		return nil, err == nil && d.Allowed && brief == briefDecision, err
	}
	if cached && t.Type == "service" && !t.Limited && t.Budget == nil { // a batch token dies without an event
		entry.allowed, entry.caller, entry.expires = d.Allowed, &t.Caller, t.ExpireTime
		c.cache.put(key, entry)
	}
	return &t.Caller, d.Allowed, nil
}

// authorize asks Grove. The decision about an invalid token is the zero value.
func (c *Client) authorize(ctx context.Context, token, brief string, q question) (d decision, err error) {
	rs, err := c.call(ctx, request{
		method: http.MethodPost, path: authorizePath, token: token, brief: brief,
		body:        q.encode(c.config.Gateway, c.config.Audience, c.config.namespace()),
		repeatUntil: time.Now().Add(chargeWindow),
	})
	switch {
	case statusOf(err) == http.StatusUnauthorized:
		return d, nil
	case err != nil:
		return d, err
	case rs.brief != nil:
		return *rs.brief, nil
	}
	var full decision
	if err := json.Unmarshal(rs.Data, &full); err != nil {
		return d, fmt.Errorf("grove: answer of sys/grove/authorize: %w", err)
	}
	return full, nil
}
