package keyservice

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"

	wrapping "github.com/hashicorp/go-kms-wrapping/v2"
)

// staticKeyLength is the length of an AES-256 key.
const staticKeyLength = 32

// staticKeys encrypts with the current key, and decrypts with the key that a blob names. The
// library's own AES-GCM client is not used, because it links a test framework into the binary.
type staticKeys struct {
	currentID string
	byID      map[string]cipher.AEAD
}

// prepareStatic reads the keys of OpenBao's static seal.
func prepareStatic(options map[string]string) (connector, error) {
	keys := &staticKeys{currentID: options["current_key_id"], byID: map[string]cipher.AEAD{}}
	for _, name := range []string{"current_key", "previous_key"} {
		text, id := options[name], options[name+"_id"]
		switch {
		case text == "" && id == "":
			continue
		case text == "" || id == "":
			return nil, fmt.Errorf("%[1]s and %[1]s_id must be set together", name)
		case keys.byID[id] != nil && text != options["current_key"]:
			return nil, errors.New("current_key_id and previous_key_id must differ, because the keys do")
		}
		key, err := parseStaticKey(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		keys.byID[id] = key
	}
	return func(context.Context) (client, error) { return keys, nil }, nil
}

// parseStaticKey parses a key that is raw, or in hex or base64.
func parseStaticKey(text string) (cipher.AEAD, error) {
	key := []byte(text)
	var err error
	switch len(text) {
	case hex.EncodedLen(staticKeyLength):
		key, err = hex.DecodeString(text)
	case base64.StdEncoding.EncodedLen(staticKeyLength):
		key, err = base64.StdEncoding.DecodeString(text)
	case base64.RawURLEncoding.EncodedLen(staticKeyLength):
		key, err = base64.RawURLEncoding.DecodeString(text)
	}
	if err != nil || len(key) != staticKeyLength {
		return nil, fmt.Errorf("want %d bytes, raw or in hex or base64: generate them with openssl rand -hex %[1]d",
			staticKeyLength)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (k *staticKeys) Encrypt(_ context.Context, plain []byte, _ ...wrapping.Option) (*wrapping.BlobInfo, error) {
	return &wrapping.BlobInfo{
		Ciphertext: k.byID[k.currentID].Seal(nil, nil, plain, nil), KeyInfo: &wrapping.KeyInfo{KeyId: k.currentID},
	}, nil
}

func (k *staticKeys) Decrypt(_ context.Context, blob *wrapping.BlobInfo, _ ...wrapping.Option) ([]byte, error) {
	id := blob.KeyInfo.KeyId
	key := k.byID[id]
	if key == nil {
		return nil, fmt.Errorf("the key %.80q is needed, which is neither current_key_id nor previous_key_id", id)
	}
	plain, err := key.Open(nil, nil, blob.Ciphertext, nil)
	if err != nil {
		return nil, fmt.Errorf("the key %q is not the one that had this ID before: %w", id, err)
	}
	return plain, nil
}
