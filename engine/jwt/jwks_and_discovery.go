package jwt

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	jose "github.com/go-jose/go-jose/v4"

	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm/namespace"
)

// Refresh intervals of keys and discovery documents. A withdrawn key works until the next refresh.
const (
	keysTTL     = 10 * time.Minute
	providerTTL = time.Hour
)

// digest is a cache key.
type digest [sha256.Size]byte

// digestOf hashes parts. Length prefixes keep different lists from producing the same input.
func digestOf(parts ...string) (d digest) {
	h := sha256.New()
	for _, p := range parts {
		fmt.Fprintf(h, "%d\x00%s", len(p), p)
	}
	h.Sum(d[:0])
	return d
}

// sourceKey identifies a keySource.
type sourceKey struct {
	outside  *remote.Outside
	settings digest
}

func (k sourceKey) team() namespace.ID { return k.outside.Team() }

// keySource fetches and caches the keys of a JWKS URL or an OpenID provider.
type keySource struct {
	client   *http.Client
	keys     *cachedFetch[[]jose.JSONWebKey]
	provider *cachedFetch[*provider] // nil for a JWKS URL

	keysBytes, providerBytes atomic.Int64 // of the latest documents
	resized                  func()       // follows a change of these
}

// provider holds the discovery document of an OpenID provider.
type provider struct {
	*oidc.Provider
	keysURL string
	issuer  string
	// secretInBody sends the client secret in the request body instead of a header.
	secretInBody bool
}

// keySource returns the cached source for the URL and CAs of c, and creates it on first use.
func (m *method) keySource(outside *remote.Outside, c *config) (*keySource, error) {
	endpoint, ca := c.Keys.JWKSURL, c.Keys.JWKSCA
	if c.Keys.DiscoveryURL != "" {
		endpoint, ca = c.Keys.DiscoveryURL, c.Keys.DiscoveryCA
	}
	key := sourceKey{outside, digestOf(endpoint, ca, c.Keys.DiscoveryURL)}
	if s, ok := m.sources.get(key); ok {
		return s, nil
	}
	client, err := newClient(outside, ca)
	if err != nil {
		return nil, err
	}
	s := &keySource{client: client, resized: func() { m.trimSources(key.team()) }}
	if c.Keys.DiscoveryURL == "" {
		s.keys = newCachedFetch(endpoint, keysTTL, m.clock, func(ctx context.Context) ([]jose.JSONWebKey, error) {
			return s.fetchKeys(ctx, endpoint)
		})
	} else {
		s.provider = newCachedFetch(endpoint, providerTTL, m.clock, func(ctx context.Context) (*provider, error) {
			return s.discover(ctx, endpoint)
		})
		s.keys = newCachedFetch(endpoint, keysTTL, m.clock, func(ctx context.Context) ([]jose.JSONWebKey, error) {
			p, _, err := s.provider.get(ctx)
			if err != nil {
				return nil, err
			}
			return s.fetchKeys(ctx, p.keysURL)
		})
	}
	return m.sources.add(key, s), nil
}

// trimSources evicts the least recently used sources of a team beyond maxTeamDocuments.
func (m *method) trimSources(team namespace.ID) {
	if team == namespace.Root {
		return
	}
	var size int64
	for _, key := range slices.Backward(m.sources.entries.Keys()) {
		if s, ok := m.sources.entries.Peek(key); ok && key.team() == team {
			if size += s.keysBytes.Load() + s.providerBytes.Load(); size > maxTeamDocuments {
				m.sources.entries.Remove(key)
			}
		}
	}
}

func (s *keySource) fetchKeys(ctx context.Context, from string) ([]jose.JSONWebKey, error) {
	body, err := fetch(ctx, s.client, from)
	if err != nil {
		return nil, err
	}
	keys, err := parseKeySet(body)
	if err == nil {
		s.keysBytes.Store(int64(len(body)))
		s.resized()
	}
	return keys, err
}

func (s *keySource) discover(ctx context.Context, issuer string) (*provider, error) {
	p, err := oidc.NewProvider(oidc.ClientContext(ctx, s.client), issuer)
	if err != nil {
		return nil, err
	}
	var doc struct {
		Keys    string   `json:"jwks_uri"`
		Methods []string `json:"token_endpoint_auth_methods_supported"`
	}
	var text json.RawMessage
	if err := cmp.Or(p.Claims(&doc), p.Claims(&text)); err != nil {
		return nil, err
	}
	if doc.Keys == "" {
		return nil, errors.New("the discovery document has no jwks_uri")
	}
	for _, endpoint := range []string{doc.Keys, p.Endpoint().AuthURL, p.Endpoint().TokenURL, p.UserInfoEndpoint()} {
		if err := checkEndpointScheme(issuer, endpoint); err != nil {
			return nil, err
		}
	}
	s.providerBytes.Store(int64(len(text)))
	s.resized()
	return &provider{
		Provider: p, keysURL: doc.Keys, issuer: issuer,
		secretInBody: len(doc.Methods) > 0 && !slices.Contains(doc.Methods, "client_secret_basic") &&
			slices.Contains(doc.Methods, "client_secret_post"),
	}, nil
}

// checkEndpointScheme requires HTTPS for an endpoint of a discovery document. Plain HTTP is allowed
// only if the issuer uses it too.
func checkEndpointScheme(issuer, endpoint string) error {
	if endpoint == "" || strings.HasPrefix(endpoint, "https://") ||
		strings.HasPrefix(endpoint, "http://") && strings.HasPrefix(issuer, "http://") {
		return nil
	}
	return fmt.Errorf("the discovery document refers to %s, which is not https://", truncate(endpoint))
}

// getProvider returns the cached discovery document. The source must be an OpenID provider.
func (s *keySource) getProvider(ctx context.Context) (*provider, error) {
	p, _, err := s.provider.get(ctx)
	if err != nil {
		return nil, unreachable("the OpenID provider is unavailable", err)
	}
	return p, nil
}

// verify implements keySet. If no cached key matches, it refreshes the keys, at a limited rate, and
// tries again.
func (s *keySource) verify(ctx context.Context, jws *jose.JSONWebSignature) ([]byte, error) {
	keys, fetchedAt, err := s.keys.get(ctx)
	if err != nil {
		return nil, unreachable("the token signing keys cannot be fetched", err)
	}
	if payload, err := verifyWithKeys(ctx, keys, jws); !errors.Is(err, errSignature) {
		return payload, err
	}
	keys, ok, err := s.keys.getNewer(ctx, fetchedAt)
	if err != nil {
		return nil, unreachable("the token is signed with an unknown key, and new keys cannot be fetched", err)
	}
	if !ok {
		return nil, errSignature
	}
	return verifyWithKeys(ctx, keys, jws)
}
