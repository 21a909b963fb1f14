// Package idtoken signs and verifies identity tokens: short-lived JWTs that stand for a token.
// It also defines the settings of the OpenID Connect provider, whose ID tokens have the same keys.
//
// Contract: all settings are JSON, whose field names are on disk. Private keys and client secrets are
// sealed. A key pair is published one rotation before it signs, so cached key sets stay valid.
package idtoken

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"encoding/base64"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// maxVerificationPeriods is Vault's limit for verification_ttl, in rotation periods.
const maxVerificationPeriods = 10

// Algorithms lists the signature algorithms.
var Algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Key is a named sequence of key pairs.
type Key struct {
	Algorithm        string        `json:"algorithm"`
	RotationPeriod   time.Duration `json:"rotation_period"`
	VerificationTTL  time.Duration `json:"verification_ttl"`
	AllowedClientIDs []string      `json:"allowed_client_ids"`
	// ClientsOnly marks a default key that a client of the provider has created. No role may use it yet.
	ClientsOnly bool `json:"clients_only,omitempty"`

	Rotated token.Instant `json:"rotated"`
	Current keyPair       `json:"current"`
	Next    keyPair       `json:"next"`
	Retired []keyPair     `json:"retired"`
}

// keyPair has either a private key or, once it is retired, a deadline.
type keyPair struct {
	Public   jose.JSONWebKey `json:"public"`
	Private  []byte          `json:"private,omitempty"` // PKCS #8, sealed
	Deadline token.Instant   `json:"deadline,omitempty"`
}

func (p *keyPair) expired(now token.Instant) bool { return p.Deadline != 0 && p.Deadline <= now }

func (p *keyPair) sealContext() []byte { return []byte("identity token key " + p.Public.KeyID) }

// Validate checks the configurable fields.
func (k *Key) Validate() error {
	switch {
	case !slices.Contains(Algorithms, jose.SignatureAlgorithm(k.Algorithm)):
		return engine.Invalid("unknown signing algorithm %q: use one of %v", k.Algorithm, Algorithms)
	case k.RotationPeriod < time.Minute || k.RotationPeriod > fsm.MaxLife:
		return engine.Invalid("rotation_period must be at least one minute and at most 100 years")
	case slices.ContainsFunc(k.AllowedClientIDs, invalidClientID):
		return engine.Invalid("each of allowed_client_ids needs printable ASCII characters")
	}
	return k.checkVerificationTTL(k.VerificationTTL)
}

func (k *Key) checkVerificationTTL(ttl time.Duration) error {
	if ttl/maxVerificationPeriods > k.RotationPeriod || ttl > fsm.MaxLife {
		return engine.Invalid("verification_ttl cannot be longer than %dx rotation_period, or 100 years",
			maxVerificationPeriods)
	}
	return nil
}

// pairs returns the current, the next and the retired key pairs.
func (k *Key) pairs() []*keyPair {
	all := []*keyPair{&k.Current, &k.Next}
	for i := range k.Retired {
		all = append(all, &k.Retired[i])
	}
	return all
}

// Allows reports whether the key signs for a role or a client with that client ID.
func (k *Key) Allows(clientID string) bool { return allowsClient(k.AllowedClientIDs, clientID) }

func allowsClient(allowed []string, clientID string) bool {
	return slices.Contains(allowed, "*") || slices.Contains(allowed, clientID)
}

// WithdrawAll discards all key pairs. Rotate must follow.
func (k *Key) WithdrawAll() { k.Retired, k.Current, k.Next = nil, keyPair{}, keyPair{} }

// Rotate starts to sign with the next key pair, or with a new one if the key is new or its
// algorithm has changed. The current pair stays published for verificationTTL.
func (k *Key) Rotate(sealer engine.Sealer, now token.Instant, verificationTTL time.Duration) (err error) {
	if err := k.checkVerificationTTL(verificationTTL); err != nil {
		return err
	}
	k.Retired = slices.DeleteFunc(k.Retired, func(p keyPair) bool { return p.expired(now) })
	if k.Current.Private != nil && verificationTTL > 0 {
		k.Retired = append(k.Retired, keyPair{Public: k.Current.Public, Deadline: now.Add(verificationTTL)})
	}
	k.Current, k.Rotated = k.Next, now
	if k.Current.Public.Algorithm != k.Algorithm {
		if k.Current, err = newKeyPair(sealer, k.Algorithm); err != nil {
			return err
		}
	}
	k.Next, err = newKeyPair(sealer, k.Algorithm)
	return err
}

func newKeyPair(sealer engine.Sealer, algorithm string) (keyPair, error) {
	private, err := generateKey(jose.SignatureAlgorithm(algorithm))
	if err != nil {
		return keyPair{}, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return keyPair{}, err
	}
	p := keyPair{Public: jose.JSONWebKey{Key: private.Public(), KeyID: rand.Text(), Algorithm: algorithm, Use: "sig"}}
	p.Private, err = sealer.Seal(der, p.sealContext())
	return p, err
}

func generateKey(algorithm jose.SignatureAlgorithm) (crypto.Signer, error) {
	switch algorithm {
	case jose.ES256:
		return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	case jose.ES384:
		return ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	case jose.ES512:
		return ecdsa.GenerateKey(elliptic.P521(), rand.Reader)
	case jose.EdDSA:
		_, private, err := ed25519.GenerateKey(rand.Reader)
		return private, err
	}
	return rsa.GenerateKey(rand.Reader, 2048)
}

// Sign returns a JWT with the claims.
func (k *Key) Sign(sealer engine.Sealer, claims map[string]any) (string, error) {
	der, err := sealer.Open(k.Current.Private, k.Current.sealContext())
	if err != nil {
		return "", err
	}
	private := k.Current.Public
	if private.Key, err = x509.ParsePKCS8PrivateKey(der); err != nil {
		return "", err
	}
	signer, err := jose.NewSigner(jose.SigningKey{
		Algorithm: jose.SignatureAlgorithm(private.Algorithm), Key: private,
	}, nil)
	if err != nil {
		return "", err
	}
	return jwt.Signed(signer).Claims(claims).Serialize()
}

// HashClaim returns the value of the claim at_hash or c_hash for text: the left half of its hash, by the
// hash function of the signature (OpenID Connect Core, 3.1.3.6).
func (k *Key) HashClaim(text string) string {
	h := sha512.New()
	switch jose.SignatureAlgorithm(k.Algorithm) {
	case jose.RS256, jose.ES256:
		h = sha256.New()
	case jose.RS384, jose.ES384:
		h = sha512.New384()
	}
	h.Write([]byte(text))
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil)[:h.Size()/2])
}
