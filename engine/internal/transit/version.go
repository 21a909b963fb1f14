package transit

import (
	"bytes"
	"context"
	"crypto"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/subtle"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// version is one version of a key, with its secrets in clear. It never changes.
type version struct {
	created token.Instant
	secrets
	public    crypto.PublicKey // nil for a symmetric key
	publicDER []byte           // PKIX
	private   crypto.Signer    // nil for a symmetric key, and if only the public key was imported
	aead      cipher.AEAD      // of the key itself, without derivation
	chain     [][]byte         // the certificates of the public key in DER, from the leaf on
}

// secrets is the sealed part of a version.
type secrets struct {
	Key  []byte `json:"key"`  // a symmetric key, or a private key in PKCS #8
	HMAC []byte `json:"hmac"` // empty in the oldest versions of Vault
	// OldScheme is the convergent scheme 1 or 2 of a restored version, which only decrypts.
	OldScheme int `json:"old_scheme,omitempty"`
}

// storedVersion is the storage entry of a version.
type storedVersion struct {
	Created token.Instant `json:"created"`
	Public  []byte        `json:"public,omitempty"` // PKIX
	Sealed  []byte        `json:"sealed"`
	Chain   [][]byte      `json:"chain,omitempty"`
}

// newVersion checks that the material is a key of the type. publicDER counts only without s.Key.
func newVersion(t *keyType, created token.Instant, s secrets, publicDER []byte) (v *version, err error) {
	v = &version{created: created, secrets: s}
	switch {
	case t == hmacType:
		if v.HMAC = s.Key; len(s.Key) < minHMACSize || len(s.Key) > maxHMACSize {
			return nil, engine.Invalid("an HMAC key has %d to %d bytes, not %d", minHMACSize, maxHMACSize, len(s.Key))
		}
		return v, nil
	case len(s.HMAC) > 0 && len(s.HMAC) < minHMACSize, len(s.HMAC) > maxHMACSize:
		return nil, engine.Invalid("the version has no HMAC key of %d to %d bytes", minHMACSize, maxHMACSize)
	case t.isAEAD():
		if len(s.Key) != t.size {
			return nil, engine.Invalid("a key of the type %s has %d bytes, not %d", t.name, t.size, len(s.Key))
		}
		v.aead, err = t.newAEAD(s.Key)
		return v, err
	}
	return v, v.parsePair(t, publicDER)
}

// parsePair sets the private and the public key.
func (v *version) parsePair(t *keyType, publicDER []byte) (err error) {
	if len(v.Key) == 0 {
		if v.public, err = x509.ParsePKIXPublicKey(publicDER); err != nil {
			return engine.Invalid("the public key is not in the format PKIX: %v", err)
		}
	} else if parsed, err := x509.ParsePKCS8PrivateKey(v.Key); err != nil {
		return engine.Invalid("the private key is not in the format PKCS #8, encoded as DER")
	} else if v.private, _ = parsed.(crypto.Signer); v.private != nil {
		v.public = v.private.Public()
	}
	if !t.fits(v.public) {
		return engine.Invalid("the key is not of the type %s", t.name)
	}
	v.publicDER, err = x509.MarshalPKIXPublicKey(v.public)
	return err
}

// equal reports whether two versions have the same keys, whatever their encoding.
func (v *version) equal(other *version) bool {
	return bytes.Equal(v.HMAC, other.HMAC) && bytes.Equal(v.publicDER, other.publicDER) &&
		(v.private == nil) == (other.private == nil) && (v.public != nil || bytes.Equal(v.Key, other.Key))
}

// hasMaterialOf reports whether two versions of one type have the same secret or public key.
func (v *version) hasMaterialOf(other *version) bool {
	if v.public != nil {
		return bytes.Equal(v.publicDER, other.publicDER)
	}
	return subtle.ConstantTimeCompare(v.Key, other.Key) == 1
}

// generateVersion makes a random version. size is that of an HMAC key.
func (b *backend) generateVersion(ctx context.Context, rq *engine.Request, t *keyType, size int) (*version, error) {
	var private crypto.Signer
	var material []byte
	var err error
	switch {
	case t.isAEAD():
		material, err = randomBytes(rq, t.size)
	case t == hmacType:
		material, err = randomBytes(rq, size)
	case t.isRSA():
		private, err = b.generateRSA(ctx, rq, t)
	case t == ed25519Type:
		_, private, err = ed25519.GenerateKey(rq.Rand)
	default:
		private, err = ecdsa.GenerateKey(t.curve, rq.Rand)
	}
	if err == nil && private != nil {
		material, err = x509.MarshalPKCS8PrivateKey(private)
	}
	if err != nil {
		return nil, err
	}
	return versionFrom(rq, t, material, nil)
}

// versionFrom makes a version of the given material and a random HMAC key.
func versionFrom(rq *engine.Request, t *keyType, material, publicDER []byte) (*version, error) {
	hmacKey, err := randomBytes(rq, minHMACSize)
	if err != nil {
		return nil, err
	}
	return newVersion(t, rq.Now, secrets{Key: material, HMAC: hmacKey}, publicDER)
}

func randomBytes(rq *engine.Request, n int) ([]byte, error) {
	b := make([]byte, n)
	_, err := io.ReadFull(rq.Rand, b)
	return b, err
}

// saveVersion stores v with its secrets sealed for that entry.
func saveVersion(rq *engine.Request, entry string, v *version) error {
	plain, err := json.Marshal(v.secrets)
	if err != nil {
		return err
	}
	sealed, err := rq.Seal(entry, plain)
	if err != nil {
		return err
	}
	return rq.Storage.Save(entry, storedVersion{Created: v.created, Public: v.publicDER, Sealed: sealed, Chain: v.chain})
}

// openVersion returns the version at an entry, or nil. The read causes no conflict.
func (b *backend) openVersion(rq *engine.Request, entry string, t *keyType) (*version, error) {
	raw, ok := rq.Storage.Peek(entry)
	if !ok {
		return nil, nil
	}
	return b.versions.Decode(rq, entry, raw, func(raw []byte) (*version, error) {
		var stored storedVersion
		var s secrets
		if err := json.Unmarshal(raw, &stored); err != nil {
			return nil, fmt.Errorf("decoding %s: %w", entry, err)
		}
		plain, err := rq.Open(entry, stored.Sealed)
		if err != nil {
			return nil, err
		}
		if json.Unmarshal(plain, &s) != nil {
			return nil, fmt.Errorf("the secrets of %s are not JSON", entry)
		}
		v, err := newVersion(t, stored.Created, s, stored.Public)
		if err == nil {
			v.chain = stored.Chain
		}
		return v, err
	})
}
