// Package keyring holds the data keys of a cluster by term, and their rotation settings. Each key
// is encrypted with the seal key, which only the nodes have. The package does no cryptography.
//
// A Ring is immutable. Every change creates a new one, so equal pointers mean equal keys.
package keyring

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of a ring and of its rotation settings. The latter are those of Vault.
const (
	MaxKeys       = 10_000
	MaxSealed     = 256 // bytes of a sealed data key
	MinInterval   = 24 * time.Hour
	MinOperations = 1_000_000
	MaxOperations = 3_865_470_566
)

// SealID identifies the seal key that encrypts a data key, without revealing it.
type SealID [8]byte

// IsZero reports whether no seal key is named.
func (id SealID) IsZero() bool { return id == SealID{} }

// Key is the data key of one term. The CBOR keys are on disk: never reuse one.
type Key struct {
	Term      uint32        `cbor:"1,keyasint"`
	Installed token.Instant `cbor:"2,keyasint"`
	// Cluster is the ID of the cluster that made the key; it is sealed for that cluster and term.
	Cluster string `cbor:"3,keyasint"`
	Seal    SealID `cbor:"4,keyasint"`
	Sealed  []byte `cbor:"5,keyasint"`
}

// SameTerm reports whether k and other hold the same data key, under any seal key.
func (k Key) SameTerm(other Key) bool {
	return k.Term == other.Term && k.Installed == other.Installed && k.Cluster == other.Cluster
}

// Rotation configures when the leader adds a key automatically. The zero value means never.
type Rotation struct {
	Disabled bool          `cbor:"1,keyasint,omitempty"`
	Interval time.Duration `cbor:"2,keyasint,omitempty"` // 0: no automatic rotation
	// Operations is only stored and shown. With random 192-bit nonces, a key needs no usage limit.
	Operations int64 `cbor:"3,keyasint,omitempty"` // 0: MaxOperations
}

// Limit returns the max_operations that the API shows.
func (r Rotation) Limit() int64 {
	if r.Operations == 0 {
		return MaxOperations
	}
	return r.Operations
}

// Check validates r, with Vault's error texts.
func (r Rotation) Check() error {
	switch {
	case r.Interval != 0 && r.Interval < MinInterval:
		return refusal.New(refusal.RotationInterval, MinInterval)
	case r.Operations != 0 && (r.Operations < MinOperations || r.Operations > MaxOperations):
		return refusal.New(refusal.RotationOperations, MinOperations, MaxOperations)
	}
	return nil
}

// RotatedKey describes the seal key that the last rotation has made.
type RotatedKey struct {
	ID         SealID        `cbor:"1,keyasint"`
	Generation uint32        `cbor:"2,keyasint"` // counts the rotations
	Installed  token.Instant `cbor:"3,keyasint"`
}

// Ring holds the keys, sorted by term, and the rotation settings.
type Ring struct {
	Keys     []Key    `cbor:"1,keyasint,omitempty"`
	Rotation Rotation `cbor:"2,keyasint,omitzero"`
	// Wrapped is zero in a cluster without a seal.
	Wrapped WrappedKey `cbor:"3,keyasint,omitzero"`
	// SealKey is zero until the seal key is rotated.
	SealKey RotatedKey `cbor:"4,keyasint,omitzero"`
	// FirstCredentialTerm is the oldest term whose key may seal a credential that a client presents,
	// such as a batch token. Anybody who knows a data key can forge those. 0 accepts all terms.
	FirstCredentialTerm uint32 `cbor:"5,keyasint,omitempty"`
}

// AcceptsCredential reports whether the key of a sealed credential is still trusted. Sealed data
// starts with a version byte and the term as a big-endian uint32.
func (r *Ring) AcceptsCredential(sealed []byte) bool {
	return r.FirstCredentialTerm == 0 ||
		len(sealed) >= 1+4 && binary.BigEndian.Uint32(sealed[1:]) >= r.FirstCredentialTerm
}

// IsZero reports whether the ring has neither keys nor settings.
func (r *Ring) IsZero() bool { return len(r.Keys) == 0 && r.Rotation == Rotation{} }

// Key returns the key of a term.
func (r *Ring) Key(term uint32) (Key, bool) {
	i, ok := slices.BinarySearchFunc(r.Keys, term, func(k Key, t uint32) int { return int(int64(k.Term) - int64(t)) })
	if !ok {
		return Key{}, false
	}
	return r.Keys[i], true
}

// Last returns the key of the newest term, the zero Key if there is none.
func (r *Ring) Last() Key {
	if len(r.Keys) == 0 {
		return Key{}
	}
	return r.Keys[len(r.Keys)-1]
}

// Due reports whether an automatic rotation is due at now.
func (r *Ring) Due(now token.Instant) bool {
	return !r.Rotation.Disabled && r.Rotation.Interval > 0 && r.Last().Installed.Add(r.Rotation.Interval) <= now
}

// With returns a ring that also has k, the key of the next term.
func (r *Ring) With(k Key) *Ring {
	next := *r
	next.Keys = append(slices.Clone(r.Keys), k)
	return &next
}

// Rotated returns a ring with other rotation settings.
func (r *Ring) Rotated(how Rotation) *Ring {
	next := *r
	next.Rotation = how
	return &next
}

// Check verifies that the terms are consecutive from 1, and that all keys are complete.
func (r *Ring) Check() error {
	if len(r.Keys) > MaxKeys {
		return fmt.Errorf("keyring of %d terms, at most %d", len(r.Keys), MaxKeys)
	}
	for i, k := range r.Keys {
		switch {
		case int64(k.Term) != int64(i)+1:
			return fmt.Errorf("term %d is at place %d of the keyring", k.Term, i+1)
		case k.Cluster == "" || k.Seal.IsZero() || len(k.Sealed) == 0 || len(k.Sealed) > MaxSealed:
			return fmt.Errorf("the key of term %d is incomplete: cluster %q, %d sealed bytes",
				k.Term, k.Cluster, len(k.Sealed))
		}
	}
	if r.FirstCredentialTerm > r.Last().Term {
		return fmt.Errorf("credentials need term %d, but the keyring ends at %d", r.FirstCredentialTerm, r.Last().Term)
	}
	if !r.Wrapped.IsValid() {
		return fmt.Errorf("the wrapped seal key is incomplete, or has more than %d bytes", MaxWrapped)
	}
	return r.Rotation.Check()
}

// Includes reports whether r has all data keys of other. Keys are never removed, so the last one
// decides.
func (r *Ring) Includes(other *Ring) bool {
	last := other.Last()
	k, _ := r.Key(last.Term)
	return k.SameTerm(last)
}

// CheckNext returns the refusal of k as the key of the next term, or nil.
func (r *Ring) CheckNext(k Key) error {
	switch {
	case len(r.Keys) >= MaxKeys:
		return refusal.New(refusal.KeyringFull, MaxKeys)
	case k.Seal.IsZero() || len(k.Sealed) == 0 || len(k.Sealed) > MaxSealed:
		return refusal.New(refusal.InvalidDataKey, MaxSealed)
	}
	return nil
}

// Resealed returns the ring under a new seal key. keys are the present ones and next is that of a new
// term, all encrypted with that seal key. With endCredentials, only the new term opens credentials.
func (r *Ring) Resealed(keys []Key, next Key, wrapped WrappedKey, endCredentials bool) (*Ring, error) {
	after := *r
	after.Keys, after.Wrapped = append(slices.Clone(keys), next), wrapped
	after.SealKey = RotatedKey{ID: next.Seal, Generation: r.SealKey.Generation + 1, Installed: next.Installed}
	if endCredentials {
		after.FirstCredentialTerm = next.Term
	}
	switch {
	case len(after.Keys) > MaxKeys:
		return nil, refusal.New(refusal.KeyringFull, MaxKeys)
	case after.Check() != nil:
		return nil, refusal.New(refusal.InvalidSealKey, MaxWrapped)
	}
	return &after, nil
}
