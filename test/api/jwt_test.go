package api

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"testing"
	"time"

	jose "github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// signer issues JWTs and serves its JWKS over HTTPS.
type signer struct {
	*testing.T
	url, ca string

	mu  sync.Mutex
	key jose.JSONWebKey // the current key
}

func newSigner(t *testing.T) *signer {
	t.Helper()
	s := &signer{T: t}
	s.rotate("first")
	srv := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{s.key.Public()}})
	}))
	t.Cleanup(srv.Close)
	s.url, s.ca = srv.URL, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw}))
	return s
}

// rotate replaces the published key with a new one.
func (s *signer) rotate(kid string) {
	s.Helper()
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		s.Fatal(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.key = jose.JSONWebKey{Key: k, KeyID: kid, Algorithm: "ES256", Use: "sig"}
}

// issue makes a token.
func (s *signer) issue(claims obj) string {
	s.Helper()
	all := obj{"iss": s.url, "aud": "grove", "sub": "bob", "iat": time.Now().Unix(), "exp": time.Now().Add(time.Minute).Unix()}
	maps.Copy(all, claims)
	s.mu.Lock()
	defer s.mu.Unlock()
	sig, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: s.key}, nil)
	if err != nil {
		s.Fatal(err)
	}
	text, err := jwt.Signed(sig).Claims(all).Serialize()
	if err != nil {
		s.Fatal(err)
	}
	return text
}

// loopbackOnly skips the test if the nodes are remote and so cannot reach its local servers.
func loopbackOnly(t *testing.T) {
	t.Helper()
	if u, err := url.Parse(nodes[0]); err != nil || u.Hostname() != "127.0.0.1" && u.Hostname() != "localhost" {
		t.Skip("the nodes are not on loopback: they cannot reach the provider of this test")
	}
}

// TestJWTOnEveryNode checks JWT logins on all nodes, before and after a key rotation.
func TestJWTOnEveryNode(t *testing.T) {
	u := root(t)
	loopbackOnly(t)
	s, at := newSigner(t), u.mount("jwt")
	u.post("auth/"+at+"/config", obj{"jwks_url": s.url, "jwks_ca_pem": s.ca, "bound_issuer": s.url}).want(204)
	u.post("auth/"+at+"/role/ci", obj{
		"role_type": "jwt", "user_claim": "sub", "bound_audiences": "grove", "bound_claims_type": "glob", "bound_claims": obj{"ref": []string{"refs/heads/release-*", "refs/heads/main"}},
		"claim_mappings": obj{"ref": "ref"}, "policies": "default", "ttl": "5m", "num_uses": 2, "clock_skew_leeway": -1,
	}).want(204)
	u.list("auth/"+at+"/role").want(200).is("data.keys", []string{"ci"})
	u.get("auth/"+at+"/role/ci").want(200).is("data.clock_skew_leeway", -1).is("data.bound_claims", obj{"ref": []string{"refs/heads/release-*", "refs/heads/main"}}).
		is("data.num_uses", 2).is("data.token_num_uses", 2).is("data.oidc_scopes", nil)
	for _, kid := range []string{"first", "second"} {
		if kid != "first" {
			s.rotate(kid)
		}
		for range len(nodes) {
			token := s.issue(obj{"ref": "refs/heads/release-1"})
			r := u.as("").post("auth/"+at+"/login", obj{"role": "ci", "jwt": token}).want(200).
				is("auth.metadata", obj{"role": "ci", "ref": "refs/heads/release-1"}).is("auth.lease_duration", 300).is("auth.num_uses", 2)
			one := u.as(r.str("auth.client_token"))
			one.get("auth/token/lookup-self").want(200).is("data.display_name", at+"-bob")
			one.get("auth/token/lookup-self").want(200)
			one.get("auth/token/lookup-self").want(403)
		}
	}
	u.as("").post("auth/"+at+"/login", obj{"role": "ci", "jwt": s.issue(obj{"ref": "refs/heads/feature"})}).refused(400, `claim "ref" does not match`)
	u.as("").post("auth/"+at+"/login", obj{"role": "ci", "jwt": s.issue(obj{"ref": "refs/heads/main", "exp": time.Now().Unix() - 2})}).refused(400, "token is expired")
}
