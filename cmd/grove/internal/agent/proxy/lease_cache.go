package proxy

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

const (
	maxCacheEntries = 1000
	confirmTimeout  = 2 * time.Second
)

// leaseCache answers a repeated request with the same renewable lease or token, and renews it.
type leaseCache struct {
	server *upstream.Server
	log    hclog.Logger
	wg     sync.WaitGroup

	mu      sync.Mutex
	entries map[cacheKey]*cacheEntry // nil after close
}

type cacheKey [sha256.Size]byte

type cacheEntry struct {
	body   []byte
	secret *api.Secret
	client *api.Client
	stop   context.CancelFunc
}

// keyOf covers the credentials and every header that changes the meaning of a request.
func keyOf(r *http.Request, body []byte) cacheKey {
	header := r.Header.Clone()
	for name := range header {
		if !strings.HasPrefix(name, "X-Vault-") && !strings.HasPrefix(name, "X-Grove-") &&
			name != "Authorization" && name != "Idempotency-Key" {
			delete(header, name)
		}
	}
	return sha256.Sum256(fmt.Appendf(nil, "%q %q %q %s", r.Method, r.URL, header, body))
}

// find returns the cached response, or nil. It renews the lease first, so that it returns no revoked
// one while the server can be reached.
func (c *leaseCache) find(r *http.Request, key cacheKey) *http.Response {
	c.mu.Lock()
	entry := c.entries[key]
	c.mu.Unlock()
	if entry == nil {
		return nil
	}
	if keepalive.IsRefusal(entry.renew(r.Context())) {
		c.remove(key, entry)
		return nil
	}
	return &http.Response{
		StatusCode: http.StatusOK, Request: r,
		Header: http.Header{"Content-Type": {"application/json"}, "Cache-Control": {"no-store"}, "X-Cache": {"HIT"}},
		Body:   io.NopCloser(bytes.NewReader(entry.body)), ContentLength: int64(len(entry.body)),
	}
}

func (e *cacheEntry) renew(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	if e.secret.Auth != nil {
		_, err = e.client.Auth().Token().RenewTokenAsSelfWithContext(ctx, e.secret.Auth.ClientToken, 0)
	} else {
		_, err = e.client.Sys().RenewWithContext(ctx, e.secret.LeaseID, 0)
	}
	return err
}

// add stores a response if it has issued something renewable.
func (c *leaseCache) add(r *http.Request, key cacheKey, response *http.Response) {
	response.Header.Set("X-Cache", "MISS")
	if response.StatusCode != http.StatusOK || strings.Contains(r.URL.Path, "/v1/sys/") ||
		!strings.HasPrefix(response.Header.Get("Content-Type"), "application/json") {
		return
	}
	body, whole := peek(&response.Body)
	secret, _ := api.ParseSecret(bytes.NewReader(body))
	if !whole || secret == nil || !isCacheable(r.URL.Path, secret, body) {
		return
	}
	token := cmp.Or(r.Header.Get(api.AuthHeaderName), strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		return
	}
	if len(c.entries) >= maxCacheEntries {
		c.log.Warn("the cache is full, so the agent does not renew this lease", "path", r.URL.Path)
		return
	}
	if c.entries[key] != nil { // a concurrent request was first, and this lease needs renewals too
		key = sha256.Sum256(body)
		if c.entries[key] != nil {
			return
		}
	}
	ctx, stop := context.WithCancel(context.Background())
	entry := &cacheEntry{body: body, secret: secret, client: c.server.Client(token), stop: stop}
	c.entries[key] = entry
	c.wg.Go(func() {
		defer c.remove(key, entry)
		_ = keepalive.Keep(ctx, entry.client, secret, func(err error) { c.log.Warn("cannot renew a cached lease", "error", err) })
	})
}

// isCacheable excludes renewals and rotations, which issue nothing that a second request should get,
// and tokens whose uses the renewals would spend.
func isCacheable(path string, secret *api.Secret, body []byte) bool {
	if _, renewable := keepalive.Terms(secret); !renewable || secret.Auth == nil {
		return renewable
	}
	var response struct {
		Auth struct {
			Uses int `json:"num_uses"`
		}
	}
	return (strings.Contains(path, "/login") || strings.Contains(path, "/auth/token/create")) &&
		json.Unmarshal(body, &response) == nil && response.Auth.Uses == 0
}

func (c *leaseCache) remove(key cacheKey, entry *cacheEntry) {
	entry.stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries[key] == entry {
		delete(c.entries, key)
	}
}

func (c *leaseCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopAll()
}

func (c *leaseCache) stopAll() {
	for key, entry := range c.entries {
		entry.stop()
		delete(c.entries, key)
	}
}

func (c *leaseCache) close() {
	c.mu.Lock()
	c.stopAll()
	c.entries = nil
	c.mu.Unlock()
	c.wg.Wait()
}
