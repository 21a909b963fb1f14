package token

import (
	"fmt"
	"io"
)

// ServicePrefix starts the ID of every minted service token.
const ServicePrefix = "hvs."

// BatchPrefix starts every batch token.
const BatchPrefix = "hvb."

// AccessorLength is the number of characters of an accessor.
const AccessorLength = 24

// idLength is the number of random base62 characters after the prefix: 142 bits.
const idLength = 24

// IDLength is the number of characters of a minted ID.
const IDLength = len(ServicePrefix) + idLength

const base62 = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

// ID is the secret that a client sends. It is never stored, logged or replicated.
type ID string

// Accessor names a token without giving the right to use it. It is no secret.
type Accessor string

// NewID mints a service token ID from r, which must be cryptographically random.
func NewID(r io.Reader) (ID, error) {
	s, err := randomBase62(r, idLength)
	if err != nil {
		return "", fmt.Errorf("minting a token: %w", err)
	}
	return ID(ServicePrefix + s), nil
}

// NewAccessor mints an accessor from r.
func NewAccessor(r io.Reader) (Accessor, error) {
	s, err := randomBase62(r, AccessorLength)
	if err != nil {
		return "", fmt.Errorf("minting an accessor: %w", err)
	}
	return Accessor(s), nil
}

// randomBase62 returns n uniformly distributed characters. It discards bytes of 248 and more,
// because 248 is the largest multiple of 62 in a byte.
func randomBase62(r io.Reader, n int) (string, error) {
	out := make([]byte, 0, n)
	buf := make([]byte, n+n/4)
	for len(out) < n {
		if _, err := io.ReadFull(r, buf); err != nil {
			return "", err
		}
		for _, b := range buf {
			if b < 248 && len(out) < n {
				out = append(out, base62[b%62])
			}
		}
	}
	return string(out), nil
}
