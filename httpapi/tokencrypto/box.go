// Package tokencrypto generates and hashes token IDs, and encrypts data with keys derived from
// them.
package tokencrypto

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/tokengrove/grove/fsm/token"
)

// DeriveSecret derives a secret from a token ID.
//
// The purpose is part of the salt. With the cluster's salt alone, HKDF-Extract would return
// HMAC(salt, ID), which is the token hash that the log and snapshots store.
func DeriveSecret(id token.ID, salt token.Salt, purpose string) ([]byte, error) {
	return hkdf.Extract(sha256.New, []byte(id), append([]byte("grove "+purpose+"\x00"), salt[:]...))
}

// Box encrypts the data of one token. The key is derived from the token ID, which is never stored,
// so only a request that carries the ID can decrypt the data.
type Box struct {
	aead cipher.AEAD
	rand io.Reader
}

// NewBox returns the Box of a token for one purpose.
func NewBox(id token.ID, salt token.Salt, purpose string, rand io.Reader) (*Box, error) {
	secret, err := DeriveSecret(id, salt, purpose)
	if err != nil {
		return nil, fmt.Errorf("deriving the key of a %s: %w", purpose, err)
	}
	key, err := hkdf.Expand(sha256.New, secret, "seal", 32)
	if err != nil {
		return nil, fmt.Errorf("deriving the key of a %s: %w", purpose, err)
	}
	b, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("sealing a %s: %w", purpose, err)
	}
	aead, err := cipher.NewGCM(b)
	if err != nil {
		return nil, fmt.Errorf("sealing a %s: %w", purpose, err)
	}
	return &Box{aead, rand}, nil
}

// Seal encrypts plain, bound to its name:
//
//	nonce [12]byte | AES-256-GCM
func (b *Box) Seal(plain []byte, name string) ([]byte, error) {
	nonce := make([]byte, b.aead.NonceSize(), b.aead.NonceSize()+len(plain)+b.aead.Overhead())
	if _, err := io.ReadFull(b.rand, nonce); err != nil {
		return nil, fmt.Errorf("sealing: %w", err)
	}
	return b.aead.Seal(nonce, nonce, plain, []byte(name)), nil
}

// Open is the inverse of Seal.
func (b *Box) Open(sealed []byte, name string) ([]byte, error) {
	n := b.aead.NonceSize()
	if len(sealed) < n {
		return nil, errors.New("ciphertext is too short")
	}
	plain, err := b.aead.Open(nil, sealed[:n], sealed[n:], []byte(name))
	if err != nil {
		return nil, fmt.Errorf("decrypting: %w", err)
	}
	return plain, nil
}
