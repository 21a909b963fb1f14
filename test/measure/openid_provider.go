package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	jose "github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/tokengrove/grove/test/testservices"
)

// openIDProvider is a fake provider that answers after serverDelay. An authorization code is the ID
// token itself, so the provider keeps no sessions and signs nothing during a burst.
type openIDProvider struct {
	url, ca string

	f      *fixture
	signer jose.Signer // has the newest key
	mu     sync.Mutex
	keys   []jose.JSONWebKey
}

func startProvider(f *fixture) *openIDProvider {
	p := &openIDProvider{f: f}
	p.addKey()
	server := httptest.NewTLSServer(delayed(p.serve))
	f.Cleanup(server.Close)
	p.url, p.ca = server.URL, testservices.PEM(server.Certificate())
	return p
}

func (p *openIDProvider) serve(w http.ResponseWriter, r *http.Request) {
	var body map[string]any
	switch r.URL.Path {
	case "/keys":
		p.mu.Lock()
		body = map[string]any{"keys": p.keys}
		p.mu.Unlock()
	case "/token":
		body = map[string]any{"id_token": r.FormValue("code"), "access_token": "unused", "token_type": "Bearer"}
	default:
		issuer := "https://" + r.Host
		body = map[string]any{
			"issuer": issuer, "jwks_uri": issuer + "/keys", "token_endpoint": issuer + "/token",
			"authorization_endpoint": issuer + "/authorize", "id_token_signing_alg_values_supported": []string{"ES256"},
		}
	}
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(body)
}

// addKey publishes a new key, which signs all further tokens.
func (p *openIDProvider) addKey() {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	p.f.check(err)
	key := jose.JSONWebKey{Key: private, KeyID: rand.Text(), Algorithm: string(jose.ES256), Use: "sig"}
	p.signer, err = jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	p.f.check(err)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keys = append(p.keys, key.Public())
}

// sign returns an ID token.
func (p *openIDProvider) sign(user, nonce string) string {
	now := time.Now()
	token, err := jwt.Signed(p.signer).Claims(map[string]any{
		"iss": p.url, "sub": user, "aud": audience, "nonce": nonce,
		"iat": now.Unix(), "nbf": now.Unix(), "exp": now.Add(time.Hour).Unix(),
	}).Serialize()
	p.f.check(err)
	return token
}
