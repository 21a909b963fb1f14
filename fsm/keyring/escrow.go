package keyring

import "slices"

// maxEscrow bounds the two keys of an Escrow together, in bytes.
const maxEscrow = 4 << 10

// Escrow is the seal key, encrypted with a public key whose private key derives from the unseal keys.
// It lets their holders restore a snapshot on another cluster. The cluster can encrypt each new seal
// key without them. The CBOR keys are on disk: never reuse one.
type Escrow struct {
	PublicKey  []byte `cbor:"1,keyasint"`
	ID         SealID `cbor:"2,keyasint"`
	Generation uint32 `cbor:"3,keyasint,omitempty"` // of the seal key, as in RotatedKey
	Data       []byte `cbor:"4,keyasint"`
}

// IsZero reports whether e holds no key.
func (e Escrow) IsZero() bool { return e.ID.IsZero() && len(e.PublicKey)+len(e.Data) == 0 }

// IsValid reports whether e is zero, or complete and within its bound.
func (e Escrow) IsValid() bool {
	return e.IsZero() ||
		!e.ID.IsZero() && len(e.PublicKey) > 0 && len(e.Data) > 0 && len(e.PublicKey)+len(e.Data) <= maxEscrow
}

// Needs reports whether a seal key encrypts any data key of the ring.
func (r *Ring) Needs(id SealID) bool {
	for i := range r.Keys {
		if r.Keys[i].Seal == id {
			return true
		}
	}
	return false
}

// ForeignSealKeys returns the seal keys, other than that of the newest term, that encrypt data keys.
// They have come with the snapshots of other clusters.
func (r *Ring) ForeignSealKeys() (ids []SealID) {
	for _, k := range r.Keys {
		if k.Seal != r.Last().Seal && !slices.Contains(ids, k.Seal) {
			ids = append(ids, k.Seal)
		}
	}
	return ids
}
