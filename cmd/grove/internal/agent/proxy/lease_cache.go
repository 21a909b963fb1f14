package proxy

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

const (
	// confirmTimeout is the silence after which the cache takes the server to be away, and answers alone.
	confirmTimeout = 2 * time.Second
	// runDisplayName marks the tokens of `grove run`, each of which must end with its own command.
	runDisplayName = "run"
)

// leaseCache answers a repeated request with the same renewable lease or token, which the store renews.
// It takes only logins, and what the tokens in the store request. Every other client manages the lives
// of its own credentials.
type leaseCache struct {
	store *credential.Store
	log   hclog.Logger

	hasWarned atomic.Bool // of a foreign token
	inFlight  sync.Map    // for each key, a channel that closes when its first request is done
}

// keyOf covers the credentials and every header that changes the meaning of a request.
func keyOf(r *http.Request, body []byte) credential.Key {
	header := r.Header.Clone()
	for name := range header {
		if !strings.HasPrefix(name, "X-Vault-") && !strings.HasPrefix(name, "X-Grove-") &&
			name != "Authorization" && name != "Idempotency-Key" {
			delete(header, name)
		}
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %s", r.Method, r.URL, header, body))
	return credential.Key{Source: credential.Listener, Name: fmt.Sprintf("%x", sum)}
}

func tokenOf(r *http.Request) string {
	return cmp.Or(r.Header.Get(api.AuthHeaderName), strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
}

// routeOf returns the path of a request after /v1/.
func routeOf(r *http.Request) string {
	_, route, _ := strings.Cut(path.Clean(r.URL.Path), "/v1/")
	return route
}

// isLogin also holds for the path of an engine that looks like a login in a namespace. Only the response tells
// them apart.
func isLogin(route string) bool {
	_, route = credential.SplitRoute(route)
	return strings.HasPrefix(route, "auth/") && !strings.HasPrefix(route, "auth/token/") && strings.Contains(route+"/", "/login/")
}

func createsToken(route string) bool {
	_, route = credential.SplitRoute(route)
	return strings.HasPrefix(route, "auth/token/create")
}

// isCacheable reports whether the response to a request may be held, if its token is in the store.
func isCacheable(r *http.Request, body []byte) bool {
	route := routeOf(r)
	var fields struct {
		DisplayName string `json:"display_name"`
	}
	switch {
	case strings.Contains(r.Header.Get("Cache-Control"), "no-store"), strings.HasPrefix(route, "sys/"),
		namespacedSystemRoute.MatchString(route):
		return false
	case createsToken(route) && json.Unmarshal(body, &fields) == nil && fields.DisplayName == runDisplayName:
		return false
	}
	return true
}

// roundTrip answers from the cache, or with send. Without its whole body, a request equals no other one.
// Its credential is renewed all the same.
func (c *leaseCache) roundTrip(r *http.Request, body []byte, whole bool, send func() (*http.Response, error),
) (*http.Response, error) {
	key, cacheable := keyOf(r, body), isCacheable(r, body)
	accepted := cacheable && (isLogin(routeOf(r)) || c.store.Holds(tokenOf(r)))
	if !whole {
		key.Name = rand.Text()
	}
	if accepted {
		defer c.awaitFirst(r.Context(), key)()
		if response := c.find(r, key); response != nil {
			return response, nil
		}
	}
	response, err := send()
	if err != nil {
		return nil, err
	}
	if response.Header.Set("X-Cache", "MISS"); accepted {
		c.add(r, key, response)
	} else if cacheable {
		c.warnOfForeignToken(r, response)
	}
	return response, nil
}

// warnOfForeignToken warns at the first lease or token that the cache leaves to its client.
func (c *leaseCache) warnOfForeignToken(r *http.Request, response *http.Response) {
	_, route := credential.SplitRoute(routeOf(r))
	mayIssue := !strings.HasPrefix(route, "auth/") || createsToken(route)
	if c.hasWarned.Load() || !mayIssue || !isJSONSuccess(response) {
		return
	}
	body, whole := peek(&response.Body, maxBuffered)
	if whole && isRenewable(body) && !credential.IsMetered(body) && !c.hasWarned.Swap(true) {
		c.log.Warn("the cache does not renew what a client requests with a token from elsewhere: the client must renew it, "+
			"or log in through the listener", "path", r.URL.Path)
	}
}

func isJSONSuccess(response *http.Response) bool {
	return response.StatusCode == http.StatusOK && strings.HasPrefix(response.Header.Get("Content-Type"), "application/json")
}

// awaitFirst lets equal requests at the same time share a credential. The caller must call done.
func (c *leaseCache) awaitFirst(ctx context.Context, key credential.Key) (done func()) {
	own := make(chan struct{})
	first, isLater := c.inFlight.LoadOrStore(key, own)
	if !isLater {
		return func() { c.inFlight.Delete(key); close(own) }
	}
	select {
	case <-first.(chan struct{}):
	case <-ctx.Done():
	}
	return func() {}
}

// find returns the cached response, or nil. It asks the server first, so that it returns no revoked
// credential while the server can be reached.
func (c *leaseCache) find(r *http.Request, key credential.Key) *http.Response {
	entry, _ := c.store.Find(r.Context(), key) // after an error, the request itself shows the outage
	if entry == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), confirmTimeout)
	defer cancel()
	if isLocked(c.store.Confirm(ctx, entry)) || entry.Due().Err() != nil {
		return nil
	}
	return &http.Response{
		StatusCode: http.StatusOK, Request: r,
		Header: http.Header{
			"Content-Type": {"application/json"}, "Cache-Control": {"no-store"}, "X-Cache": {"HIT"},
			"Age": {strconv.Itoa(max(int(time.Since(entry.Received).Seconds()), 0))},
		},
		Body: io.NopCloser(bytes.NewReader(entry.Body)), ContentLength: int64(len(entry.Body)),
	}
}

// add stores a response if it has issued something renewable. It leaves out renewals and rotations,
// which issue nothing that a second request should get, and tokens whose uses the renewals would spend.
func (c *leaseCache) add(r *http.Request, key credential.Key, response *http.Response) {
	if !isJSONSuccess(response) {
		return
	}
	body, whole := peek(&response.Body, anySize)
	if !whole || !isRenewable(body) { // the client sees a failed read too
		return
	}
	secret, _ := api.ParseSecret(bytes.NewReader(body))
	if secret == nil {
		return
	}
	route := routeOf(r)
	terms, _ := credential.TermsOf(secret, false, 0)
	if !terms.Renewable || secret.Auth != nil && (!isLogin(route) && !createsToken(route) || credential.IsMetered(body)) {
		return
	}
	loggedIn := secret.Auth != nil && isLogin(route)
	if !loggedIn && isLogin(route) && !c.store.Holds(tokenOf(r)) {
		return
	}
	answer := credential.Answer{Key: key, Namespace: namespaceOf(r), Path: route, Body: body}
	if !loggedIn {
		answer.Token, answer.Tied = tokenOf(r), terms.Tied
	}
	_, _ = c.store.Add(answer, keepalive.NewLifetime(terms.TTL, true), false) // the body was parsed above
}

// isRenewable spares a long list or a large secret the memory of its parsed form.
func isRenewable(body []byte) bool {
	var response struct {
		Renewable bool
		Auth      struct{ Renewable bool }
	}
	return json.Unmarshal(body, &response) == nil && (response.Renewable || response.Auth.Renewable)
}

func isCached(e *credential.Entry) bool { return e.Key.Source == credential.Listener }
