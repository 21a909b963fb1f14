// Package webhook is a lease engine for services that hold resources on behalf of a token. A client
// registers a URL and gets a lease. When the lease or its token ends, Grove calls the URL.
//
// Calls are signed and delivered at least once. They are retried with the same lease ID until the
// receiver returns 2xx or engine/revoker parks them.
//
// Calls for the same resource are made one at a time, in the order in which their leases enter the
// revocation queue. Normally that is the order in which they end. With audit devices, a lease that
// ends with its token enters the queue after the token's death is recorded. If no device works,
// such leases enter it a second later, in any order.
//
// Every call checks the URL and the dialed address against the mount's current configuration. After a
// restore, the replaced one also counts for the earlier leases, until the configuration is written again.
// Redirects are not followed. Calls carry an HMAC, never the secret itself.
package webhook

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
)

// New returns the engine.
func New() engine.LeaseEngine { return &backend{now: time.Now, clients: map[clientKey]*http.Client{}} }

// backend implements engine.LeaseEngine for all webhook mounts.
type backend struct {
	now     func() time.Time
	mu      sync.Mutex
	clients map[clientKey]*http.Client
}

//go:embed reference.yaml
var reference string

// MountType implements engine.Typed.
func (*backend) MountType() engine.MountType {
	return engine.MountType{Name: "webhook", Reference: reference, Layout: layout, InNamespaces: true}
}

// Description implements engine.Described.
func (*backend) Description() string {
	return "Calls a URL when a lease or its token ends."
}

var leaseFields = engine.Fields{
	"url": engine.Text, "ttl": engine.Seconds, "max_ttl": engine.Seconds, "method": engine.Text,
	"resource": engine.Text, "data": engine.Object,
}

// Paths implements engine.LeaseEngine.
func (h *backend) Paths() []engine.Path {
	return []engine.Path{
		{Pattern: "config", Schema: configSchema, Exists: configured, Ops: map[engine.Operation]engine.Handler{
			engine.Read: readConfig, engine.Write: writeConfig, engine.Delete: deleteConfig,
		}},
		{Pattern: "leases", Fields: leaseFields, Ops: map[engine.Operation]engine.Handler{engine.Write: h.register}},
	}
}

// hook is a registered URL: the Secret.Internal of a webhook lease.
type hook struct {
	URL      string          `json:"url"`
	Method   string          `json:"method"`
	Resource string          `json:"resource,omitempty"`
	Data     json.RawMessage `json:"data,omitempty"` // a JSON object
	TTL      time.Duration   `json:"ttl,omitempty"`
	MaxTTL   time.Duration   `json:"max_ttl,omitempty"`
}

// maxResource bounds the name of a resource in bytes.
const maxResource = 1024

// register issues a lease for a URL. It needs no Secret.Make, because the resource already exists.
func (h *backend) register(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadConfig(rq)
	if err != nil {
		return nil, err
	}
	k := hook{
		URL: rq.Text("url"), Method: strings.ToUpper(rq.Text("method")), Resource: rq.Text("resource"),
		TTL: rq.Seconds("ttl"), MaxTTL: rq.Seconds("max_ttl"),
	}
	k.Method = cmp.Or(k.Method, http.MethodPost)
	switch k.Method {
	case http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete:
	default:
		return nil, engine.Invalid("method %q is not supported: POST (the default), PUT, PATCH and DELETE are allowed",
			k.Method)
	}
	if len(k.Resource) > maxResource || strings.ContainsRune(k.Resource, 0) {
		return nil, engine.Invalid("resource must have at most %d bytes and no NUL bytes", maxResource)
	}
	if _, err := c.allowed(k.URL); err != nil {
		return nil, err
	}
	if data, ok := rq.Values["data"].(map[string]any); ok {
		if k.Data, err = json.Marshal(data); err != nil {
			return nil, fmt.Errorf("encoding the data of a webhook: %w", err)
		}
	}
	return &engine.Response{
		Data:   map[string]any{"url": k.URL, "method": k.Method, "resource": k.Resource},
		Secret: &engine.Secret{TTL: k.TTL, MaxTTL: k.MaxTTL, Internal: &k, Resource: k.Resource},
	}, nil
}

// Renew implements engine.LeaseEngine. It does not notify the receiver.
func (h *backend) Renew(_ context.Context, _ *engine.Request, l *engine.Lease) (*engine.Renewal, error) {
	var k hook
	if err := l.Load(&k); err != nil {
		return nil, err
	}
	return &engine.Renewal{TTL: k.TTL, MaxTTL: k.MaxTTL}, nil
}

// Revoke implements engine.LeaseEngine by calling the URL.
func (h *backend) Revoke(ctx context.Context, rq *engine.Request, l *engine.Lease) error {
	c, err := deliveryConfig(rq)
	if err == nil {
		err = h.call(ctx, rq, c, l)
	}
	if err != nil && slices.ContainsFunc(replacedConfigs(rq, l), func(c *config) bool { return h.call(ctx, rq, c, l) == nil }) {
		return nil
	}
	if errors.As(err, new(outage)) {
		return &engine.RetryLater{Err: err}
	}
	return err
}

func (h *backend) call(ctx context.Context, rq *engine.Request, c *config, l *engine.Lease) error {
	var k hook
	if err := l.Load(&k); err != nil {
		return err
	}
	target, err := c.allowed(k.URL)
	if err != nil {
		return err
	}
	secret, err := rq.Open(configKey, c.Secret)
	if err != nil {
		return err
	}
	body := payload{
		ID: l.ID, Event: "lease.revoked", Resource: k.Resource, Data: k.Data, Issued: rq.Time(l.Issued),
		Attempt: l.Attempt,
	}
	return h.send(ctx, rq.Outside, c, target, message{method: k.Method, id: l.ID, secret: secret, body: body})
}

// Target implements engine.Targeted. It returns the scheme, host and port of the receiver.
func (h *backend) Target(l *engine.Lease) string {
	var k hook
	if l.Load(&k) != nil {
		return ""
	}
	u, err := url.Parse(k.URL)
	if err != nil {
		return ""
	}
	return u.Scheme + "://" + u.Host
}
