package agent

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// envelope is the content of an encrypted sink. The file at dh_path has only the first field.
type envelope struct {
	PublicKey []byte `json:"curve25519_public_key"`
	Nonce     []byte `json:"nonce"`
	Payload   []byte `json:"encrypted_payload"`
}

// sinkCipher encrypts the tokens of one sink with AES-GCM, under a key agreed by X25519. It keeps the
// first key that it reads, so replacing the file later does not redirect the tokens.
type sinkCipher struct {
	config.Encryption
	publicKey []byte
	aead      cipher.AEAD
}

func (c *sinkCipher) encrypt(content string) (string, error) {
	if c.aead == nil {
		if err := c.agreeOnKey(); err != nil {
			return "", fmt.Errorf("dh_path: %w", err)
		}
	}
	e := envelope{PublicKey: c.publicKey, Nonce: make([]byte, c.aead.NonceSize())}
	rand.Read(e.Nonce)
	e.Payload = c.aead.Seal(nil, e.Nonce, []byte(content), []byte(c.AAD))
	text, err := json.Marshal(e)
	return string(text) + "\n", err
}

func (c *sinkCipher) agreeOnKey() error {
	theirs, err := readPublicKey(c.PublicKeyFile)
	if err != nil {
		return err
	}
	ours, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	key, err := ours.ECDH(theirs)
	if err != nil {
		return err
	}
	c.publicKey = ours.PublicKey().Bytes()
	if c.DerivesKey { // the smaller public key is the salt, and the larger one the context
		salt, info := c.publicKey, theirs.Bytes()
		if bytes.Compare(salt, info) > 0 {
			salt, info = info, salt
		}
		if key, err = hkdf.Key(sha256.New, key, salt, string(info), len(key)); err != nil {
			return err
		}
	}
	block, err := aes.NewCipher(key)
	if err == nil {
		c.aead, err = cipher.NewGCM(block)
	}
	return err
}

func readPublicKey(path string) (*ecdh.PublicKey, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	var e envelope
	if json.Unmarshal([]byte(text), &e) == nil {
		if key, err := ecdh.X25519().NewPublicKey(e.PublicKey); err == nil {
			return key, nil
		}
	}
	return nil, fmt.Errorf(`%s: want {"curve25519_public_key": "32 bytes in base64"}`, path)
}
