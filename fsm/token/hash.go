package token

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
)

// Hash is HMAC-SHA256(cluster salt, ID). The log, snapshots and the state hold it instead of the
// ID. The zero Hash means "no token".
type Hash [32]byte

// Salt is the key of the hash, made once when the cluster is initialized.
type Salt [32]byte

// Keyed returns a new HMAC-SHA256 with the key s, which computes the Hash of an ID. Hot paths reuse
// it, because a reset is cheaper than a new one.
func (s Salt) Keyed() hash.Hash { return hmac.New(sha256.New, s[:]) }

// Hash returns the stored form of id under s.
func (s Salt) Hash(id ID) Hash {
	m := s.Keyed()
	io.WriteString(m, string(id))
	var h Hash
	m.Sum(h[:0])
	return h
}

// IsZero reports whether h is the "no token" hash.
func (h Hash) IsZero() bool { return h == Hash{} }

// String returns h in hex.
func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// ParseHash is the inverse of Hash.String.
func ParseHash(s string) (Hash, error) {
	var h Hash
	b, err := hex.DecodeString(s)
	if err != nil {
		return h, fmt.Errorf("token hash %q: %w", s, err)
	}
	if len(b) != len(h) {
		return h, fmt.Errorf("token hash %q: %d bytes, want %d", s, len(b), len(h))
	}
	copy(h[:], b)
	return h, nil
}
