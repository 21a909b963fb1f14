package fsm

import (
	"slices"

	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// SealVersion is the cluster version from which the keyring may hold the wrapped seal key, and the
// seal key may be rotated.
const SealVersion = 5

// RotateSealKey replaces the data keys with the same ones under a new seal key, and starts a term.
// The leader proposes it once every member has stored the new seal key. The result is Stale if the
// keyring has changed meanwhile.
type RotateSealKey struct {
	Keys    []keyring.Key      `cbor:"1,keyasint"` // of the present terms
	Next    keyring.Key        `cbor:"2,keyasint"` // as in AddKey
	Wrapped keyring.WrappedKey `cbor:"3,keyasint,omitzero"`
	// RevokeBatchTokens ends all credentials that the keys of the present terms have sealed.
	RevokeBatchTokens bool `cbor:"4,keyasint,omitempty"`
}

func (*RotateSealKey) Kind() Kind { return KindRotateSealKey }

func (c *RotateSealKey) conflicts(m *Machine) bool {
	return !slices.EqualFunc(c.Keys, m.keys.ring.Keys, keyring.Key.SameTerm) || c.Next.Term != m.keys.ring.Last().Term+1
}

func (c *RotateSealKey) apply(m *Machine, x *applyContext) Result {
	if m.meta.version < SealVersion {
		return refuse(Invalid, refusal.SealKeyUnsupported, SealVersion)
	}
	next := c.Next
	next.Installed, next.Cluster = x.at, m.meta.identity.ClusterID
	r := *m.keys.ring
	r.Keys, r.Wrapped = append(slices.Clone(c.Keys), next), c.Wrapped
	r.SealKey = keyring.RotatedKey{ID: next.Seal, Generation: r.SealKey.Generation + 1, Installed: x.at}
	if c.RevokeBatchTokens {
		r.FirstCredentialTerm = next.Term
	}
	switch {
	case len(r.Keys) > keyring.MaxKeys:
		return refuse(Invalid, refusal.KeyringFull, keyring.MaxKeys)
	case r.Check() != nil:
		return refuse(Invalid, refusal.InvalidSealKey, keyring.MaxWrapped)
	}
	m.keys.ring = &r
	return Result{}
}

// PutWrappedSealKey stores the wrapped seal key, or removes it if Wrapped is zero. The result is
// Stale if the newest data key is encrypted with another seal key.
type PutWrappedSealKey struct {
	Wrapped keyring.WrappedKey `cbor:"1,keyasint,omitzero"`
}

func (*PutWrappedSealKey) Kind() Kind { return KindPutWrappedSealKey }

func (c *PutWrappedSealKey) conflicts(m *Machine) bool {
	return !c.Wrapped.IsZero() && c.Wrapped.ID != m.keys.ring.Last().Seal
}

func (c *PutWrappedSealKey) apply(m *Machine, _ *applyContext) Result {
	switch {
	case m.meta.version < SealVersion:
		return refuse(Invalid, refusal.SealKeyUnsupported, SealVersion)
	case !c.Wrapped.IsValid():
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

// NodeSeal describes how a node stores its keys. The JSON names are part of the wire format.
type NodeSeal struct {
	Configured string `json:"configured,omitempty"` // type of the active seal block; "" for none
	Stored     string `json:"stored,omitempty"`     // type of the seal that encrypts the keys; "" for none
	// Pending says why the keys are not stored as configured yet. It is "" if they are.
	Pending string `json:"pending,omitempty"`
}

// SealStatus is the leader's view of the seal key and of the members' seals.
type SealStatus struct {
	KeyID     keyring.SealID `json:"key_id"`
	Rotated   token.Instant  `json:"rotated"`    // 0: never
	WrappedBy string         `json:"wrapped_by"` // type of the seal that opens snapshots; "" for none
	Members   []MemberSeal   `json:"members"`
}

// MemberSeal is the seal of one member.
type MemberSeal struct {
	ID        string   `json:"id"`
	Reachable bool     `json:"reachable"`
	Seal      NodeSeal `json:"seal"`
}
