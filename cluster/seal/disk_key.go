package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
)

// DiskKey encrypts the log and the snapshots of one node. The zero DiskKey stands for no key.
//
// Each message and each stream has an AES-256-GCM key of its own, which HKDF-SHA256 derives from the
// disk key, a random salt and a context. A busy node writes more than the 2³² entries that one key
// allows with random nonces.
type DiskKey Key

const (
	saltLength  = 32
	nonceLength = 12
	tagLength   = 16
)

var errNotAuthentic = errors.New("the disk key does not decrypt it")

// IsZero reports whether k is the zero DiskKey.
func (k DiskKey) IsZero() bool { return k == DiskKey{} }

// ID identifies the key, and does not reveal it.
func (k DiskKey) ID() string {
	id := Key(k).ID()
	return hex.EncodeToString(id[:])
}

// Encrypt returns a message that decrypts only with the same context:
//
//	salt [32]byte | AES-256-GCM with a nonce of zeros
func (k DiskKey) Encrypt(plain []byte, context string) []byte {
	salt := make([]byte, saltLength, saltLength+len(plain)+tagLength)
	rand.Read(salt) // never fails
	return k.derive(salt, "message", context).Seal(salt, make([]byte, nonceLength), plain, nil)
}

// Decrypt is the inverse of Encrypt.
func (k DiskKey) Decrypt(message []byte, context string) ([]byte, error) {
	if len(message) < saltLength {
		return nil, errNotAuthentic
	}
	c := k.derive(message[:saltLength], "message", context)
	plain, err := c.Open(nil, make([]byte, nonceLength), message[saltLength:], nil)
	if err != nil {
		return nil, errNotAuthentic
	}
	return plain, nil
}

// derive returns the cipher of one message or stream. All lengths are fixed, so nothing can fail.
func (k DiskKey) derive(salt []byte, kind, context string) cipher.AEAD {
	key, err := hkdf.Key(sha256.New, k[:], salt, "grove disk "+kind+"\x00"+context, KeyLength)
	if err != nil {
		panic(err)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		panic(err)
	}
	c, err := cipher.NewGCM(block)
	if err != nil {
		panic(err)
	}
	return c
}
