package jwt

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	jose "github.com/go-jose/go-jose/v4"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
)

type values = engine.Values

// All tests share these keys, because generating keys is slow.
var (
	rsaKey   = sync.OnceValue(func() *rsa.PrivateKey { return must(rsa.GenerateKey(rand.Reader, 2048)) })
	otherRSA = sync.OnceValue(func() *rsa.PrivateKey { return must(rsa.GenerateKey(rand.Reader, 2048)) })
	ecKey    = sync.OnceValue(func() *ecdsa.PrivateKey { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) })
	edKey    = sync.OnceValue(func() ed25519.PrivateKey { _, k, err := ed25519.GenerateKey(rand.Reader); return must(k, err) })
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// sign returns a signed JWT.
func sign(alg jose.SignatureAlgorithm, key any, kid string, c claims) string {
	o := (&jose.SignerOptions{}).WithType("JWT")
	if kid != "" {
		o = o.WithHeader("kid", kid)
	}
	s := must(jose.NewSigner(jose.SigningKey{Algorithm: alg, Key: key}, o))
	return must(must(s.Sign(must(json.Marshal(c)))).CompactSerialize())
}

// publicPEM returns the public key in PEM.
func publicPEM(key crypto.Signer) string {
	der := must(x509.MarshalPKIXPublicKey(key.Public()))
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

// issuer is a configurable fake OpenID provider that serves HTTPS.
type issuer struct {
	*testing.T
	url, ca string
	clock   atomic.Pointer[time.Time] // the time for the method's caches

	mu       sync.Mutex
	keys     []jose.JSONWebKey
	requests map[string]int // by path
	codes    map[string]url.Values
	idToken  func(c claims) string
	info     claims
	override http.HandlerFunc // if set, handles all requests
}

func newIssuer(t *testing.T) *issuer {
	t.Helper()
	i := &issuer{T: t, requests: map[string]int{}, codes: map[string]url.Values{}}
	s := httptest.NewUnstartedServer(http.HandlerFunc(i.serve))
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	i.url, i.ca = s.URL, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
	i.publish("k1", rsaKey().Public())
	i.idToken = func(c claims) string { return sign(jose.RS256, rsaKey(), "k1", c) }
	i.advance(0)
	return i
}

// publish replaces the JWK set with a single key.
func (i *issuer) publish(kid string, key any) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keys = []jose.JSONWebKey{{Key: key, KeyID: kid, Use: "sig"}}
}

func (i *issuer) setOverride(h http.HandlerFunc) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.override = h
}

// advance moves the clock of the method's caches forward.
func (i *issuer) advance(d time.Duration) {
	now := time.Unix(1_800_000_000, 0)
	if p := i.clock.Load(); p != nil {
		now = *p
	}
	now = now.Add(d)
	i.clock.Store(&now)
}

// newNode returns a method with empty caches.
func (i *issuer) newNode() *method {
	m := newMethod(func() time.Time { return *i.clock.Load() })
	return m
}

// count returns the number of requests for a path.
func (i *issuer) count(path string) int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.requests[path]
}

func (i *issuer) serve(w http.ResponseWriter, r *http.Request) {
	i.mu.Lock()
	i.requests[r.URL.Path]++
	override := i.override
	i.mu.Unlock()
	if override != nil {
		override(w, r)
		return
	}
	switch r.URL.Path {
	case "/.well-known/openid-configuration":
		json.NewEncoder(w).Encode(map[string]any{
			"issuer": i.url, "authorization_endpoint": i.url + "/authorize", "token_endpoint": i.url + "/token", "jwks_uri": i.url + "/keys",
			"userinfo_endpoint": i.url + "/userinfo", "id_token_signing_alg_values_supported": []string{"RS256", "HS256", "none"},
		})
	case "/keys":
		i.mu.Lock()
		defer i.mu.Unlock()
		json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: i.keys})
	case "/token":
		i.token(w, r)
	case "/userinfo":
		i.mu.Lock()
		defer i.mu.Unlock()
		if i.info == nil || r.Header.Get("Authorization") != "Bearer access" {
			http.Error(w, "nothing", http.StatusForbidden)
			return
		}
		json.NewEncoder(w).Encode(i.info)
	default:
		http.NotFound(w, r)
	}
}

// login simulates the user's login at the provider and returns the parameters of the callback.
func (i *issuer) login(authURL string) (code, state string) {
	i.Helper()
	u, err := url.Parse(authURL)
	if err != nil || u.Host == "" {
		i.Fatalf("auth_url %q: %v", authURL, err)
	}
	q := u.Query()
	i.mu.Lock()
	defer i.mu.Unlock()
	code = rand.Text()
	i.codes[code] = q
	return code, q.Get("state")
}

// token serves the token endpoint. It accepts each code once, and checks the client secret and the
// PKCE verifier.
func (i *issuer) token(w http.ResponseWriter, r *http.Request) {
	i.mu.Lock()
	defer i.mu.Unlock()
	refuse := func(message string) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusBadRequest)
		json.NewEncoder(w).Encode(map[string]string{"error": "invalid_grant", "error_description": message})
	}
	code := r.FormValue("code")
	q, ok := i.codes[code]
	delete(i.codes, code)
	id, secret, _ := r.BasicAuth()
	challenge := sha256.Sum256([]byte(r.FormValue("code_verifier")))
	switch {
	case !ok:
		refuse("no such code")
	case id != "grove" || secret != "s3cret":
		refuse("wrong client")
	case r.FormValue("redirect_uri") != q.Get("redirect_uri"):
		refuse("another redirect_uri")
	case q.Get("code_challenge_method") != "S256" || base64.RawURLEncoding.EncodeToString(challenge[:]) != q.Get("code_challenge"):
		refuse("wrong verifier")
	default:
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(map[string]any{
			"access_token": "access", "token_type": "Bearer", "expires_in": 60, "id_token": i.idToken(i.claims(q.Get("nonce"))),
		})
	}
}

// claims returns the claims of a valid ID token.
func (i *issuer) claims(nonce string) claims {
	now := i.clock.Load().Unix()
	return claims{"iss": i.url, "sub": "u1", "aud": "grove", "exp": now + 300, "iat": now, "nonce": nonce, "email": "bob@example.com", "groups": []string{"dev", "ops"}}
}

// with returns a copy of c with changes applied. A nil value removes a claim.
func (c claims) with(changes claims) claims {
	out := maps.Clone(c)
	for k, v := range changes {
		if v == nil {
			delete(out, k)
		} else {
			out[k] = v
		}
	}
	return out
}

// testMount is a mount together with its fake provider.
type testMount struct {
	*enginetest.TestMount
	issuer *issuer
	method *method
}

func newTestMount(t *testing.T) *testMount {
	t.Helper()
	i := newIssuer(t)
	m := i.newNode()
	return &testMount{enginetest.New(t, m), i, m}
}

// withJWKS configures the issuer's JWKS URL.
func (w *testMount) withJWKS(more values) *testMount {
	w.Helper()
	v := values{"jwks_url": w.issuer.url + "/keys", "jwks_ca_pem": w.issuer.ca}
	maps.Copy(v, more)
	w.Write("config", v)
	return w
}

// withOIDC configures the issuer as the provider and creates the role "web".
func (w *testMount) withOIDC(config, role values) *testMount {
	w.Helper()
	c := values{"oidc_discovery_url": w.issuer.url, "oidc_discovery_ca_pem": w.issuer.ca, "oidc_client_id": "grove", "oidc_client_secret": "s3cret", "default_role": "Web"}
	maps.Copy(c, config)
	w.Write("config", c)
	r := values{"user_claim": "email", "allowed_redirect_uris": []string{redirect, "http://localhost:8250/oidc/callback"}, "token_policies": []string{"p"}}
	maps.Copy(r, role)
	w.Write("role/web", r)
	return w
}

const redirect = "https://grove.example/v1/auth/ci/oidc/callback"

// withRole creates the JWT role "r".
func (w *testMount) withRole(more values) *testMount {
	w.Helper()
	v := values{"role_type": "jwt", "user_claim": "sub", "bound_audiences": []string{"grove"}}
	maps.Copy(v, more)
	w.Write("role/r", v)
	return w
}

// claims returns the claims of a valid JWT, with changes applied.
func (w *testMount) claims(changes claims) claims {
	now := w.Now.Time().Unix()
	return claims{"iss": w.issuer.url, "sub": "bob", "aud": "grove", "exp": now + 300, "iat": now}.with(changes)
}

// jwt returns a correctly signed token, with changes applied to its claims.
func (w *testMount) jwt(changes claims) string {
	return sign(jose.RS256, rsaKey(), "k1", w.claims(changes))
}

// mustLogin logs in to the role "r" with a JWT.
func (w *testMount) mustLogin(jwt string) *engine.Login {
	w.Helper()
	return w.Login(values{"role": "r", "jwt": jwt})
}

func (w *testMount) loginFails(code fsm.Code, text, jwt string) {
	w.Helper()
	w.Refused(code, text, engine.Write, "login", values{"role": "r", "jwt": jwt})
}
