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

	"github.com/tokengrove/grove/engine"
)

// binding holds what a ciphertext is bound to besides its key.
type binding struct {
	context    []byte // selects the derived key
	associated []byte
}

// contextOf returns the context of an item. A context for a key that is not derived is an error: the
// client relies on a separation that would not exist.
func (k *key) contextOf(item engine.Values) ([]byte, error) {
	context, err := item.Base64("context")
	switch {
	case err != nil:
		return nil, err
	case k.Derived && len(context) == 0:
		return nil, engine.Invalid("missing 'context' for key derivation: the key %s is derived", k.name)
	case !k.Derived && len(context) > 0:
		return nil, engine.Invalid("the key %s is not derived, so a context would separate nothing: "+
			"omit it, or use a key with derived=true", k.name)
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
func (v *version) derive(context []byte, n int) ([]byte, error) {
	secret := v.Key
	if private, ok := v.private.(ed25519.PrivateKey); ok {
		secret = private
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
	derived, err := v.derive(context, n)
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
	var body []byte
	if public, ok := v.public.(*rsa.PublicKey); ok {
		if body, err = rsa.EncryptOAEP(sha256.New(), k.rq.Rand, public, plain, nil); err != nil {
			return nil, engine.Invalid("a key of the type %s encrypts at most %d bytes: %v",
				k.typ.name, public.Size()-2*sha256.Size-2, err)
		}
	} else if body, err = k.seal(v, plain, b); err != nil {
		return nil, err
	}
	text := formatVersioned(n, body, base64.StdEncoding)
	if len(text) > maxText {
		return nil, engine.Invalid("the ciphertext would be longer than the 1 MiB that a decryption accepts: " +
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

// decrypt returns the plaintext of an item's ciphertext.
func (k *key) decrypt(item engine.Values, b binding) ([]byte, error) {
	n, body, err := parseVersioned(item, "ciphertext", base64.StdEncoding)
	if err != nil {
		return nil, err
	}
	v, err := k.versionForReading(n)
	if err != nil {
		return nil, err
	}
	var plain []byte
	if k.typ.isRSA() {
		private, ok := v.private.(*rsa.PrivateKey)
		if !ok {
			return nil, errOnlyPublic(n)
		}
		plain, err = rsa.DecryptOAEP(sha256.New(), nil, private, body, nil)
	} else {
		aead, _, derivationErr := k.aeadFor(v, b.context)
		if derivationErr != nil {
			return nil, derivationErr
		}
		if len(body) < aead.NonceSize() {
			return nil, engine.Invalid("invalid ciphertext: too short")
		}
		plain, err = aead.Open(nil, body[:aead.NonceSize()], body[aead.NonceSize():], b.associated)
	}
	if err != nil {
		return nil, errNotAuthentic
	}
	return plain, nil
}

func errOnlyPublic(n int) error {
	return engine.Invalid("version %d has no private key: only its public key was imported", n)
}
