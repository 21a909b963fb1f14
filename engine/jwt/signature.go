package jwt

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	jose "github.com/go-jose/go-jose/v4"

	"github.com/tokengrove/grove/internal/certparse"
	"github.com/tokengrove/grove/internal/pemfile"
)

// maxHeader limits the part of a token that is parsed before its signature is verified, in bytes. The size of the
// request bounds the claims.
const maxHeader = 64 << 10

// errSignature is the error for both an unknown key and a wrong signature.
var errSignature = errors.New("error verifying token signature: failed to verify id token signature")

// keySet verifies signatures. It is safe for concurrent use.
type keySet interface {
	// verify returns the payload of jws if one of the keys has signed it. Otherwise it returns
	// errSignature or the error from fetching the keys.
	verify(ctx context.Context, jws *jose.JSONWebSignature) ([]byte, error)
}

// verifiedToken is a token with a valid signature. Its claims still need validation.
type verifiedToken struct {
	claims
	algorithm jose.SignatureAlgorithm
}

// verify parses a token and verifies its signature, which must use an allowed algorithm.
func verify(ctx context.Context, keys keySet, text string, allowed []jose.SignatureAlgorithm) (*verifiedToken, error) {
	if header, _, _ := strings.Cut(text, "."); len(header) > maxHeader {
		return nil, fmt.Errorf("the header of a token has at most %d bytes, this one has %d", maxHeader, len(header))
	}
	jws, err := jose.ParseSignedCompact(text, allowed)
	if err != nil {
		return nil, fmt.Errorf("error parsing token: not a JWT signed with one of %s: %w", joinAlgorithms(allowed), err)
	}
	payload, err := keys.verify(ctx, jws)
	if err != nil {
		return nil, err
	}
	if err := reserveForClaims(ctx, payload); err != nil {
		return nil, err
	}
	c, err := parseClaims(payload)
	if err != nil {
		return nil, err
	}
	return &verifiedToken{c, jose.SignatureAlgorithm(jws.Signatures[0].Header.Algorithm)}, nil
}

// staticKeys is the keySet for jwt_validation_pubkeys.
type staticKeys []crypto.PublicKey

func (s staticKeys) verify(ctx context.Context, jws *jose.JSONWebSignature) ([]byte, error) {
	for _, k := range s {
		var payload []byte
		var mismatch error
		if err := inTurn(ctx, func() { payload, mismatch = jws.Verify(k) }); err != nil {
			return nil, err
		}
		if mismatch == nil {
			return payload, nil
		}
	}
	return nil, errSignature
}

// parsePublicKey returns the key of a PEM public key or certificate.
func parsePublicKey(text string) (crypto.PublicKey, error) {
	block, _ := pem.Decode(pemfile.Normalize(text))
	if block == nil {
		return nil, errors.New("error parsing public key: data does not contain any valid public keys in PEM")
	}
	var key crypto.PublicKey
	var err error
	switch block.Type {
	case "PUBLIC KEY":
		key, err = x509.ParsePKIXPublicKey(block.Bytes)
	case "RSA PUBLIC KEY":
		key, err = x509.ParsePKCS1PublicKey(block.Bytes)
	case "CERTIFICATE":
		var c *x509.Certificate
		if c, err = certparse.Certificate(block.Bytes); err == nil {
			key = c.PublicKey
		}
	default:
		return nil, fmt.Errorf("error parsing public key: a PEM block of type %q: PUBLIC KEY, "+
			"RSA PUBLIC KEY and CERTIFICATE are allowed", block.Type)
	}
	if err != nil {
		return nil, fmt.Errorf("error parsing public key: %w", err)
	}
	if !isPublicKey(key) {
		return nil, fmt.Errorf("error parsing public key: a key of type %T: RSA, ECDSA and Ed25519 are allowed", key)
	}
	return key, nil
}

// isPublicKey reports whether k is a public key of a supported type.
func isPublicKey(k any) bool {
	switch k.(type) {
	case *rsa.PublicKey, *ecdsa.PublicKey, ed25519.PublicKey:
		return true
	}
	return false
}

// parseKeySet parses a JWK set. It skips keys that are malformed, unsupported or not meant for
// signatures, so that the other keys remain usable. An empty set is valid: a new provider may have
// no key yet, and one that has withdrawn all its keys must not keep them alive in the cache.
func parseKeySet(body []byte) ([]jose.JSONWebKey, error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal(body, &set); err != nil {
		return nil, fmt.Errorf("invalid JWK set: %w", err)
	}
	var keys []jose.JSONWebKey
	for _, raw := range set.Keys {
		var k jose.JSONWebKey
		if json.Unmarshal(raw, &k) == nil && isPublicKey(k.Key) && k.Valid() && (k.Use == "" || k.Use == "sig") {
			k.Certificates = nil // unused, and far larger than their text
			keys = append(keys, k)
		}
	}
	if len(keys) == 0 && (set.Keys == nil || len(set.Keys) > 0) {
		return nil, errors.New("the JWK set has no public key for signatures")
	}
	return keys, nil
}

// verifyWithKeys tries each key that matches the key ID and algorithm in the token's header.
func verifyWithKeys(ctx context.Context, keys []jose.JSONWebKey, jws *jose.JSONWebSignature) ([]byte, error) {
	h := &jws.Signatures[0].Header
	var matching staticKeys
	for i := range keys {
		k := &keys[i]
		if (h.KeyID == "" || k.KeyID == h.KeyID) && (k.Algorithm == "" || k.Algorithm == h.Algorithm) {
			matching = append(matching, k.Key)
		}
	}
	return matching.verify(ctx, jws)
}
