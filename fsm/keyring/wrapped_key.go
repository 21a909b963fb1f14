package keyring

import (
	"crypto/sha256"
	"encoding/hex"
)

// MaxWrapped is the size limit of a WrappedKey in bytes.
const MaxWrapped = 16 << 10

// WrappedKey is the seal key in an envelope that only a key service opens. It lets another cluster
// with the same seal restore a snapshot. The CBOR keys are on disk: never reuse one.
type WrappedKey struct {
	ID          SealID `cbor:"1,keyasint"`
	Type        string `cbor:"2,keyasint"` // of the seal
	EnvelopeKey []byte `cbor:"3,keyasint"` // encrypted by the key service
	Data        []byte `cbor:"4,keyasint"` // the seal key, encrypted with the envelope key
}

// IsZero reports whether w holds no key.
func (w WrappedKey) IsZero() bool { return w.ID.IsZero() && w.size() == 0 }

// IsValid reports whether w is zero, or complete and within MaxWrapped.
func (w WrappedKey) IsValid() bool {
	return w.IsZero() ||
		!w.ID.IsZero() && w.Type != "" && len(w.EnvelopeKey) > 0 && len(w.Data) > 0 && w.size() <= MaxWrapped
}

// Digest identifies the envelope key.
func (w WrappedKey) Digest() string {
	sum := sha256.Sum256(w.EnvelopeKey)
	return hex.EncodeToString(sum[:8])
}

func (w WrappedKey) size() int { return len(w.Type) + len(w.EnvelopeKey) + len(w.Data) }
