package fsm

import (
	"bytes"
	"slices"

	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/refusal"
)

// SealVersion is the cluster version from which the keyring may hold the wrapped seal key, and the
// seal key may be rotated.
const SealVersion = 5

// RotateSealKey replaces the data keys with the same ones under a new seal key, and starts a term.
// The leader proposes it once every member has stored the new seal key. The result is Stale if the
// keyring or the unseal keys have changed meanwhile.
type RotateSealKey struct {
	Keys    []keyring.Key      `cbor:"1,keyasint"` // of the present terms
	Next    keyring.Key        `cbor:"2,keyasint"` // as in AddKey
	Wrapped keyring.WrappedKey `cbor:"3,keyasint,omitzero"`
	// RevokeBatchTokens ends all credentials that the keys of the present terms have sealed.
	RevokeBatchTokens bool `cbor:"4,keyasint,omitempty"`
	// Escrow is the new seal key for the present unseal keys, if those have an escrow.
	Escrow keyring.Escrow `cbor:"5,keyasint,omitzero"`
	// NextEscrow is the same for the new keys of an unfinished rekey.
	NextEscrow keyring.Escrow `cbor:"6,keyasint,omitzero"`
}

func (*RotateSealKey) Kind() Kind { return KindRotateSealKey }

func (*RotateSealKey) needs() requirement {
	return requirement{SealVersion, refusal.SealKeyUnsupported}
}

func (c *RotateSealKey) conflicts(m *Machine) bool {
	return !slices.EqualFunc(c.Keys, m.keys.ring.Keys, keyring.Key.SameTerm) ||
		c.Next.Term != m.keys.ring.Last().Term+1 ||
		!bytes.Equal(c.Escrow.PublicKey, m.UnsealKeys().Escrow.PublicKey) ||
		!bytes.Equal(c.NextEscrow.PublicKey, m.UnsealKeys().Next.PublicKey)
}

func (c *RotateSealKey) apply(m *Machine, x *applyContext) Result {
	next := c.Next
	next.Installed, next.Cluster = x.at, m.meta.cluster.ClusterID
	r, err := m.keys.ring.Resealed(c.Keys, next, c.Wrapped, c.RevokeBatchTokens)
	switch {
	case err != nil:
		return refuseFor(Invalid, err)
	case !c.Escrow.IsValid(), !c.NextEscrow.IsValid():
		return refuse(Invalid, refusal.InvalidSealKey, keyring.MaxWrapped)
	}
	if m.ClusterVersion() >= ArchiveVersion {
		m.maintenance.keyHistory = m.OpeningKeys().afterRotation(next.Seal)
	}
	keys := &areaOf[*unsealArea](m).keys
	m.keys.ring, keys.Escrow, keys.NextEscrow = r, c.Escrow, c.NextEscrow
	return Result{}
}

// PutWrappedSealKey stores the wrapped seal key, or removes it if Wrapped is zero. The result is
// Stale if the newest data key is encrypted with another seal key.
type PutWrappedSealKey struct {
	Wrapped keyring.WrappedKey `cbor:"1,keyasint,omitzero"`
}

func (*PutWrappedSealKey) Kind() Kind { return KindPutWrappedSealKey }

func (*PutWrappedSealKey) needs() requirement {
	return requirement{SealVersion, refusal.SealKeyUnsupported}
}

func (c *PutWrappedSealKey) conflicts(m *Machine) bool {
	return !c.Wrapped.IsZero() && c.Wrapped.ID != m.keys.ring.Last().Seal
}

func (c *PutWrappedSealKey) apply(m *Machine, _ *applyContext) Result {
	if !c.Wrapped.IsValid() {
		return refuse(Invalid, refusal.InvalidSealKey, keyring.MaxWrapped)
	}
	r := *m.keys.ring
	r.Wrapped = c.Wrapped
	m.keys.ring = &r
	return Result{}
}

// AdoptKeys gives a snapshot that is about to be restored its data keys under the seal key of the
// cluster whose keyring is present. It must not be called on a replica.
func (m *Machine) AdoptKeys(keys []keyring.Key, present *keyring.Ring) {
	r := *m.keys.ring
	r.Keys, r.Wrapped, r.SealKey = keys, present.Wrapped, present.SealKey
	m.keys.ring = &r
}
