package jwt

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	jose "github.com/go-jose/go-jose/v4"
)

// rawToken assembles a token with an arbitrary header and signature.
func rawToken(header string, c claims, signature []byte) string {
	e := base64.RawURLEncoding
	return e.EncodeToString([]byte(header)) + "." + e.EncodeToString(must(json.Marshal(c))) + "." + e.EncodeToString(signature)
}

// No token header can turn a public key into an HMAC secret or disable signature verification.
func TestAlgorithmConfusion(t *testing.T) {
	t.Parallel()
	c := claims{"sub": "admin"}
	asSecret := []byte(publicPEM(rsaKey()))
	good := sign(jose.RS256, rsaKey(), "", c)
	parts := strings.Split(good, ".")
	keys := staticKeys{rsaKey().Public(), ecKey().Public(), edKey().Public()}
	const parse, wrong = "error parsing token", "failed to verify id token signature"
	for _, tt := range []struct {
		name, token string
		allowed     []jose.SignatureAlgorithm
		want        string
	}{
		{"good", good, allAlgorithms, ""},
		{"none", rawToken(`{"alg":"none"}`, c, nil), allAlgorithms, parse},
		{"None", rawToken(`{"alg":"None"}`, c, nil), allAlgorithms, parse},
		{"no algorithm", rawToken(`{}`, c, nil), allAlgorithms, parse},
		{"good signature under none", rawToken(`{"alg":"none"}`, c, []byte(parts[2])), allAlgorithms, parse},
		{"HS256 with the public key as its secret", sign(jose.HS256, asSecret, "", c), allAlgorithms, parse},
		{"HS512 likewise", sign(jose.HS512, asSecret, "", c), allAlgorithms, parse},
		{"RS256 called PS256", strings.Join([]string{base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"PS256"}`)), parts[1], parts[2]}, "."), allAlgorithms, wrong},
		{"RS256 called ES256", strings.Join([]string{base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"ES256"}`)), parts[1], parts[2]}, "."), allAlgorithms, wrong},
		{"an algorithm that is not configured", good, []jose.SignatureAlgorithm{jose.ES256}, parse},
		{"its own key in the header", withOwnKey(c), allAlgorithms, wrong},
		{"another key", sign(jose.RS256, otherRSA(), "", c), allAlgorithms, wrong},
		{"other claims", parts[0] + "." + base64.RawURLEncoding.EncodeToString([]byte(`{"sub":"root"}`)) + "." + parts[2], allAlgorithms, wrong},
		{"no signature", parts[0] + "." + parts[1] + ".", allAlgorithms, wrong},
		{"two parts", parts[0] + "." + parts[1], allAlgorithms, parse},
		{"JSON serialization", `{"payload":"` + parts[1] + `","protected":"` + parts[0] + `","signature":"` + parts[2] + `"}`, allAlgorithms, parse},
		{"a critical header that is unknown", rawToken(`{"alg":"RS256","crit":["x"],"x":1}`, c, []byte("s")), allAlgorithms, wrong},
		{"ECDSA", sign(jose.ES256, ecKey(), "", c), allAlgorithms, ""},
		{"Ed25519", sign(jose.EdDSA, edKey(), "", c), allAlgorithms, ""},
		{"PS512", sign(jose.PS512, rsaKey(), "", c), allAlgorithms, ""},
		{"empty", "", allAlgorithms, parse},
		{"too long", strings.Repeat("x", maxHeader+1), allAlgorithms, "at most 65536 bytes"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := verify(t.Context(), keys, tt.token, tt.allowed)
			wantError(t, err, tt.want)
			if err == nil && got.text("sub") != "admin" {
				t.Errorf("claims %v", got.claims)
			}
		})
	}
}

// withOwnKey returns a token that embeds its verification key in the header.
func withOwnKey(c claims) string {
	s := must(jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: otherRSA()}, &jose.SignerOptions{EmbedJWK: true}))
	return must(must(s.Sign(must(json.Marshal(c)))).CompactSerialize())
}

// Only the public signature keys of a JWK set are used, each with its own algorithm and key ID.
func TestKeySet(t *testing.T) {
	t.Parallel()
	set := func(keys ...jose.JSONWebKey) []byte { return must(json.Marshal(jose.JSONWebKeySet{Keys: keys})) }
	secret := jose.JSONWebKey{Key: []byte("a secret of 32 bytes, or thereby"), KeyID: "s"}
	private := jose.JSONWebKey{Key: ecKey(), KeyID: "p"}
	for name, body := range map[string][]byte{
		"a secret": set(secret), "a private key": set(private), "for encryption": set(jose.JSONWebKey{Key: ecKey().Public(), Use: "enc"}),
		"of no known type": []byte(`{"keys":[{"kty":"XX"}]}`), "no JSON": []byte(`x`), "no keys": []byte(`{}`), "not a list": []byte(`{"keys":7}`),
	} {
		if keys, err := parseKeySet(body); err == nil {
			t.Errorf("%s: %d keys, want an error", name, len(keys))
		}
	}
	mixed := set(secret, jose.JSONWebKey{Key: ecKey().Public(), KeyID: "ec", Algorithm: "ES256", Use: "sig"}, jose.JSONWebKey{Key: ed25519.PublicKey(edKey().Public().(ed25519.PublicKey))})
	keys, err := parseKeySet([]byte(strings.Replace(string(mixed), `"keys":[`, `"keys":[{"kty":"XX","kid":"new"},{"kty":"RSA","n":"!"},`, 1)))
	if err != nil || len(keys) != 2 {
		t.Fatalf("%d keys, %v, want the two that are good", len(keys), err)
	}
	for token, want := range map[string]bool{
		sign(jose.ES256, ecKey(), "ec", claims{"a": 1}): true, sign(jose.ES256, ecKey(), "", claims{"a": 2}): true, sign(jose.ES256, ecKey(), "other", claims{"a": 3}): false,
		sign(jose.EdDSA, edKey(), "", claims{"a": 4}): true, sign(jose.EdDSA, edKey(), "ec", claims{"a": 5}): false, sign(jose.EdDSA, edKey(), "x", claims{"a": 6}): false,
	} {
		jws := must(jose.ParseSignedCompact(token, allAlgorithms))
		if _, err := verifyWithKeys(t.Context(), keys, jws); (err == nil) != want {
			t.Errorf("%s of key %q: got %v, want success: %v", jws.UnsafePayloadWithoutVerification(), jws.Signatures[0].Header.KeyID, err, want)
		}
	}
	keys[0].Algorithm = "ES384" // restrict the key to another algorithm
	if _, err := verifyWithKeys(t.Context(), keys, must(jose.ParseSignedCompact(sign(jose.ES256, ecKey(), "ec", claims{}), allAlgorithms))); err == nil {
		t.Error("a key is used with another algorithm than its own")
	}
}

func TestParsePublicKey(t *testing.T) {
	t.Parallel()
	for _, text := range []string{publicPEM(rsaKey()), publicPEM(ecKey()), publicPEM(edKey()), newIssuer(t).ca} {
		if k, err := parsePublicKey(text); err != nil || !isPublicKey(k) {
			t.Errorf("%T %v", k, err)
		}
	}
	for text, want := range map[string]string{
		"": "PEM", "x": "PEM", "-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n": `type "X509 CRL"`,
		"-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n": "error parsing public key",
	} {
		_, err := parsePublicKey(text)
		wantError(t, err, want)
	}
}

func FuzzToken(f *testing.F) {
	f.Add(sign(jose.RS256, rsaKey(), "k", claims{"sub": "x"}))
	f.Add("a.b.c")
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := verify(t.Context(), staticKeys{otherRSA().Public()}, text, allAlgorithms); err == nil {
			t.Errorf("%q was accepted without the key", text)
		} else if errors.Is(err, errSignature) && strings.Index(text, ".") > maxHeader {
			t.Errorf("a token of %d bytes with a long header was verified", len(text))
		}
	})
}
