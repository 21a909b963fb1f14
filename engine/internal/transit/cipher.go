package transit

import (
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"io"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// binding holds what a ciphertext is bound to besides its key.
type binding struct {
	context    []byte // selects the derived key
	associated []byte
}

// contextOf returns the context of an item, which only a derived key uses.
func (k *key) contextOf(item engine.Values) ([]byte, error) {
	context, err := item.Base64("context")
	switch {
	case err != nil:
		return nil, err
	case k.Derived && len(context) == 0:
		return nil, engine.Invalid("missing 'context' for key derivation: the key %s is derived", k.name)
	}
	return context, nil
}

func (k *key) bindingOf(item engine.Values) (b binding, err error) {
	if !k.typ.encrypts() {
		return b, engine.Invalid("message encryption not supported for key type %s", k.typ.name)
	}
	if b.context, err = k.contextOf(item); err != nil {
		return b, err
	}
	if b.associated, err = item.Base64("associated_data"); len(b.associated) > 0 && !k.typ.isAEAD() {
		return b, engine.Invalid("associated_data is not supported for key type %s", k.typ.name)
	}
	return b, err
}

// derive returns n bytes for a context. A longer result starts with the shorter one.
func (s *settings) derive(v *version, context []byte, n int) ([]byte, error) {
	secret := v.Key
	if private, ok := v.private.(ed25519.PrivateKey); ok {
		secret = private
	}
	if s.CounterKDF {
		return deriveByCounter(secret, context, n), nil
	}
	return hkdf.Key(sha256.New, secret, nil, string(context), n)
}

// aeadFor returns the cipher for a context. A convergent key also has two keys for its nonces:
//
//	HKDF-SHA256(key, context) = cipher key | nonce key [32]byte | nonce key with associated data [32]byte
func (k *key) aeadFor(v *version, context []byte) (aead cipher.AEAD, nonceKeys []byte, err error) {
	if !k.Derived {
		return v.aead, nil, nil
	}
	n := k.typ.size
	if k.Convergent {
		n += 2 * sha256.Size
	}
	derived, err := k.derive(v, context, n)
	if err != nil {
		return nil, nil, err
	}
	aead, err = k.typ.newAEAD(derived[:k.typ.size])
	return aead, derived[k.typ.size:], err
}

// convergentNonce returns the bytes that a nonce is cut from. Without associated data they are Vault's.
// Vault ignores that data here, and so uses one nonce for different messages, which allows forgeries.
func convergentNonce(nonceKeys, plain, associated []byte) []byte {
	if len(associated) == 0 {
		mac := hmac.New(sha256.New, nonceKeys[:sha256.Size])
		mac.Write(plain)
		return mac.Sum(nil)
	}
	mac := hmac.New(sha256.New, nonceKeys[sha256.Size:])
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(len(associated))))
	mac.Write(associated)
	mac.Write(plain)
	return mac.Sum(nil)
}

// encrypt returns the ciphertext and its version. The body is RSA-OAEP, or nonce | ciphertext | tag.
func (k *key) encrypt(requested int64, plain []byte, b binding) (result, error) {
	n, v, err := k.versionForUse(requested)
	if err != nil {
		return nil, err
	}
	if v.OldScheme != 0 {
		return nil, engine.Invalid("version %d has the convergent scheme %d, whose nonces can reveal plaintexts, "+
			"and only decrypts: write keys/%s/rotate", n, v.OldScheme, k.name)
	}
	var body []byte
	if public, ok := v.public.(*rsa.PublicKey); ok {
		if body, err = rsa.EncryptOAEP(sha256.New(), k.rq.Rand, public, plain, nil); err != nil {
			return nil, engine.Invalid("a key of the type %s encrypts at most %d bytes: %v",
				k.typ.name, public.Size()-2*sha256.Size-2, err)
		}
	} else if body, err = k.seal(v, plain, b); err != nil {
		return nil, err
	}
	text := k.template().format(n, body, base64.StdEncoding)
	if len(text)+base64.StdEncoding.EncodedLen(len(b.context)+len(b.associated)) > maxText {
		return nil, engine.Invalid("the ciphertext would be longer than the 32 MiB that a decryption accepts: " +
			"encrypt large data with a key from datakey")
	}
	return result{"ciphertext": text, "key_version": n}, nil
}

func (k *key) seal(v *version, plain []byte, b binding) ([]byte, error) {
	aead, nonceKeys, err := k.aeadFor(v, b.context)
	if err != nil {
		return nil, err
	}
	nonce := make([]byte, aead.NonceSize(), aead.NonceSize()+len(plain)+aead.Overhead())
	if k.Convergent {
		copy(nonce, convergentNonce(nonceKeys, plain, b.associated))
	} else if _, err := io.ReadFull(k.rq.Rand, nonce); err != nil {
		return nil, err
	}
	return aead.Seal(nonce, nonce, plain, b.associated), nil
}

var errNotAuthentic = engine.Invalid("cipher: message authentication failed: " +
	"the ciphertext was changed, or belongs to another key, context or associated_data")

// decrypt returns the plaintext of an item's ciphertext. Only an RSA key has a padding.
func (k *key) decrypt(item engine.Values, b binding, padding string) ([]byte, error) {
	n, body, err := k.template().parse(item, "ciphertext", base64.StdEncoding)
	if err != nil {
		return nil, err
	}
	v, err := k.versionForReading(n)
	if err != nil {
		return nil, err
	}
	if k.typ.isRSA() {
		private, ok := v.private.(*rsa.PrivateKey)
		if !ok {
			return nil, errOnlyPublic(n)
		}
		return k.decryptRSA(private, body, padding)
	}
	if v.OldScheme == clientNonceScheme {
		nonce, err := requiredBytes(item, "nonce")
		if err != nil {
			return nil, err
		}
		body = append(nonce, body...)
	}
	plain, err := k.unseal(v, body, b)
	if err != nil && k.Derived && k.wasImported() && !k.CounterKDF {
		asInVault := *k // the old server may have imported the same material
		asInVault.CounterKDF = true
		return asInVault.unseal(v, body, b)
	}
	return plain, err
}

func (k *key) unseal(v *version, body []byte, b binding) ([]byte, error) {
	aead, _, err := k.aeadFor(v, b.context)
	if err != nil {
		return nil, err
	}
	if len(body) < aead.NonceSize() {
		return nil, engine.Invalid("invalid ciphertext: too short")
	}
	plain, err := aead.Open(nil, body[:aead.NonceSize()], body[aead.NonceSize():], b.associated)
	if err != nil {
		return nil, errNotAuthentic
	}
	return plain, nil
}

// decryptRSA always tries OAEP, with which Grove and OpenBao encrypt whatever the request says. The errors
// of PKCS #1 v1.5 let a caller forge signatures, so the key must allow that padding.
func (k *key) decryptRSA(private *rsa.PrivateKey, body []byte, padding string) ([]byte, error) {
	plain, err := rsa.DecryptOAEP(sha256.New(), nil, private, body, nil)
	if err != nil && strings.EqualFold(padding, "pkcs1v15") {
		if !k.PKCS1v15Allowed {
			return nil, engine.Invalid("the padding pkcs1v15 lets callers forge signatures: set allow_pkcs1v15_decryption "+
				"in keys/%s/config only while you rewrap old ciphertexts", k.name)
		}
		//lint:ignore SA1019 the ciphertexts of Vault must stay readable
		plain, err = rsa.DecryptPKCS1v15(nil, private, body)
	}
	if err != nil {
		return nil, errNotAuthentic
	}
	return plain, nil
}

func errOnlyPublic(n int) error {
	return engine.Invalid("version %d has no private key: only its public key was imported", n)
}
