package transit

import (
	"context"
	"crypto"
	"crypto/rsa"
	"strings"

	kwp "github.com/tink-crypto/tink-go/v2/kwp/subtle"

	"github.com/tokengrove/grove/engine"
)

// Key material travels under a one-time AES key, as with CKM_RSA_AES_KEY_WRAP of PKCS #11:
//
//	RSA-OAEP(one-time key [32]byte) | AES key wrap with padding, RFC 5649 (material)
const oneTimeKeySize = 32

const wrappingKeyEntry = "wrapping-key"

// readWrappingKey creates the mount's key for imports when it is first asked for.
func (b *backend) readWrappingKey(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	stored, err := engine.LoadOrNil(rq.Storage, wrappingKeyEntry, &storedVersion{})
	if err != nil {
		return nil, err
	}
	if stored == nil {
		v, err := b.generateVersion(ctx, rq, rsa4096Type, 0)
		if err != nil {
			return nil, err
		}
		if err := saveVersion(rq, wrappingKeyEntry, v); err != nil {
			return nil, err
		}
		stored = &storedVersion{Public: v.publicDER}
	}
	return &engine.Response{Data: result{"public_key": encodePEM("PUBLIC KEY", stored.Public)}}, nil
}

var oaepHashes = map[string]crypto.Hash{
	"": crypto.SHA256, "SHA1": crypto.SHA1, "SHA224": crypto.SHA224, "SHA256": crypto.SHA256, "SHA384": crypto.SHA384,
	"SHA512": crypto.SHA512,
}

func parseOAEPHash(name string) (crypto.Hash, error) {
	h, ok := oaepHashes[strings.ToUpper(name)]
	if !ok {
		return 0, engine.Invalid("unknown hash function %.64q; allowed: SHA1, SHA224, SHA256, SHA384, SHA512", name)
	}
	return h, nil
}

// errNotWrapped is the same for all causes, so that it tells nothing about the decrypted bytes.
var errNotWrapped = engine.Invalid("the ciphertext is not a key that is wrapped for this mount: " +
	"check the wrapping key and hash_function")

// unwrap returns the material in the field ciphertext.
func (b *backend) unwrap(ctx context.Context, rq *engine.Request) ([]byte, error) {
	wrapped, err := rq.Base64("ciphertext")
	if err != nil {
		return nil, err
	}
	h, err := parseOAEPHash(rq.Text("hash_function"))
	if err != nil {
		return nil, err
	}
	turns := turnsOf(rq)
	defer turns.stop()
	if err := turns.wait(ctx); err != nil {
		return nil, err
	}
	v, err := b.openVersion(rq, wrappingKeyEntry, rsa4096Type)
	size := rsa4096Type.rsaBits / 8
	if err != nil {
		return nil, err
	} else if v == nil || len(wrapped) <= size {
		return nil, errNotWrapped
	}
	oneTimeKey, err := rsa.DecryptOAEP(h.New(), nil, v.private.(*rsa.PrivateKey), wrapped[:size], nil)
	if err != nil || len(oneTimeKey) != oneTimeKeySize {
		return nil, errNotWrapped
	}
	cipher, err := kwp.NewKWP(oneTimeKey)
	if err != nil {
		return nil, err
	}
	material, err := cipher.Unwrap(wrapped[size:])
	if err != nil {
		return nil, errNotWrapped
	}
	return material, nil
}

// wrap is the inverse of unwrap.
func wrap(rq *engine.Request, to *rsa.PublicKey, h crypto.Hash, material []byte) ([]byte, error) {
	oneTimeKey, err := randomBytes(rq, oneTimeKeySize)
	if err != nil {
		return nil, err
	}
	head, err := rsa.EncryptOAEP(h.New(), rq.Rand, to, oneTimeKey, nil)
	if err != nil {
		return nil, engine.Invalid("the destination key cannot encrypt: %v", err)
	}
	cipher, err := kwp.NewKWP(oneTimeKey)
	if err != nil {
		return nil, err
	}
	body, err := cipher.Wrap(material)
	return append(head, body...), err
}
