// Package shamir splits a random secret into shares, of which a threshold recovers it.
//
// Contract: fewer shares than the threshold tell nothing about the secret. The secret is a scalar of
// the group ristretto255 and has 252 random bits; github.com/cloudflare/circl does the arithmetic.
// A share has the length of one of Vault's unseal keys:
//
//	value [32]byte | index byte (1 to 255)
package shamir

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/cloudflare/circl/group"
	"github.com/cloudflare/circl/secretsharing"
)

const valueLength = 32

// field supplies the scalars. Sharing uses no discrete logarithm, so a quantum computer does not weaken it.
//
//lint:ignore SA1019 released unseal keys are scalars of this group
var field = group.Ristretto255

// Share is one part of a secret.
type Share [valueLength + 1]byte

// Split generates a secret and its shares. With a threshold of 1, each share suffices.
func Split(random io.Reader, shares, threshold int) (secret []byte, all []Share, err error) {
	if threshold < 1 || threshold > shares || shares > math.MaxUint8 {
		return nil, nil, fmt.Errorf("%d shares with a threshold of %d: want 1 to %d shares, "+
			"and a threshold from 1 to their number", shares, threshold, math.MaxUint8)
	}
	scalar := field.RandomNonZeroScalar(random)
	for i, s := range secretsharing.New(random, uint(threshold-1), scalar).Share(uint(shares)) {
		value, err := s.Value.MarshalBinary()
		if err != nil {
			return nil, nil, err
		}
		all = append(all, Share(append(value, byte(i+1))))
	}
	secret, err = scalar.MarshalBinary()
	return secret, all, err
}

// Combine returns the secret of at least a threshold of shares. Fewer shares, or those of several
// secrets, give a wrong result and no error.
func Combine(shares []Share) ([]byte, error) {
	if len(shares) == 0 {
		return nil, errors.New("there are no shares")
	}
	var points []secretsharing.Share
	seen := map[byte]bool{0: true}
	for _, s := range shares {
		if seen[s.Index()] {
			return nil, fmt.Errorf("the index %d of a share is repeated or invalid", s.Index())
		}
		seen[s.Index()] = true
		p := secretsharing.Share{
			ID: field.NewScalar().SetUint64(uint64(s.Index())), Value: field.NewScalar(),
		}
		if err := p.Value.UnmarshalBinary(s[:valueLength]); err != nil {
			return nil, fmt.Errorf("share %d: %w", s.Index(), err)
		}
		points = append(points, p)
	}
	secret, err := secretsharing.Recover(uint(len(points)-1), points)
	if err != nil {
		return nil, err
	}
	return secret.MarshalBinary()
}

// Parse decodes a share in hexadecimal or base64. Its error never repeats the text.
func Parse(text string) (Share, error) {
	text = strings.TrimSpace(text)
	for _, decode := range []func(string) ([]byte, error){hex.DecodeString, base64.StdEncoding.DecodeString} {
		if b, err := decode(text); err == nil && len(b) == len(Share{}) {
			return Share(b), nil
		}
	}
	return Share{}, fmt.Errorf("'key' must be a valid hex or base64 string of %d bytes", len(Share{}))
}

// Index returns the position of the share among those of its secret, from 1.
func (s Share) Index() byte { return s[valueLength] }

// Bytes returns a copy of the share.
func (s Share) Bytes() []byte { return bytes.Clone(s[:]) }

// Fingerprint returns a hash by which a node recognizes the share. It has only half the length of
// the share, so it does not determine it.
func (s Share) Fingerprint() [16]byte {
	sum := sha256.Sum256(append([]byte("grove unseal key\x00"), s[:]...))
	return [16]byte(sum[:16])
}
