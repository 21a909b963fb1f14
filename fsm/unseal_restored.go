package fsm

import (
	"slices"

	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/refusal"
)

// EscrowVersion is the cluster version from which unseal keys hold the seal key in escrow.
const EscrowVersion = 7

// maxRestoredUnsealKeys bounds the sets of other clusters' unseal keys that a state remembers.
const maxRestoredUnsealKeys = 8

// RowRestoredUnsealKeys is the kind of the snapshot rows of other clusters' unseal keys.
const RowRestoredUnsealKeys RowKind = 196

// RestoredUnsealKeys describes the unseal keys that came with the snapshots of other clusters, and
// whose seal key still encrypts data keys. They admit no node. The caller must not modify them.
func (m *Machine) RestoredUnsealKeys() []UnsealKeys {
	return neededFor(m.keys.ring, areaOf[*unsealArea](m).restored)
}

// RefusedUnsealKeys describes the unseal keys of restored snapshots that never become those of this cluster,
// because a rotation has locked them out.
func (m *Machine) RefusedUnsealKeys() []UnsealKeys {
	return slices.DeleteFunc(slices.Clone(areaOf[*unsealArea](m).restored), func(k UnsealKeys) bool {
		return !m.maintenance.keyHistory.Retires(k.Set().ID())
	})
}

// neededFor returns the sets whose escrow opens data keys of ring.
func neededFor(ring *keyring.Ring, sets []UnsealKeys) (needed []UnsealKeys) {
	for _, k := range sets {
		if !k.Escrow.IsZero() && ring.Needs(k.Escrow.ID) && len(needed) < maxRestoredUnsealKeys {
			needed = append(needed, k)
		}
	}
	return needed
}

// ReencryptUnsealKeys replaces the interim keys of a merged state with a copy whose secrets its keyring
// decrypts. It must not be called on a replica.
func (m *Machine) ReencryptUnsealKeys(k UnsealKeys) { areaOf[*unsealArea](m).keys = k }

// AdoptUnsealKeys follows the restore of another cluster's snapshot, once an operator has supplied
// that cluster's unseal keys. It makes the snapshot's data keys readable, and its unseal keys those of
// this cluster, unless an operator has got others since the restore, or a rotation has locked them out.
// The result is Stale if the seal key or the keyring was replaced meanwhile.
type AdoptUnsealKeys struct {
	// DataKeys are the recovered data keys, encrypted with the seal key of this cluster.
	DataKeys []keyring.Key `cbor:"1,keyasint"`
	// Keys hold that seal key in escrow.
	Keys UnsealKeys `cbor:"2,keyasint"`
}

func (*AdoptUnsealKeys) Kind() Kind { return KindAdoptUnsealKeys }

func (*AdoptUnsealKeys) needs() requirement {
	return requirement{EscrowVersion, refusal.UnsealKeysUnsupported}
}

func (c *AdoptUnsealKeys) conflicts(m *Machine) bool {
	return c.Keys.outdated(m) || slices.ContainsFunc(c.DataKeys, func(k keyring.Key) bool {
		present, exists := m.keys.ring.Key(k.Term)
		return !exists || !present.SameTerm(k)
	})
}

func (c *AdoptUnsealKeys) apply(m *Machine, x *applyContext) Result {
	r := *m.keys.ring
	r.Keys = slices.Clone(r.Keys)
	for _, k := range c.DataKeys {
		r.Keys[k.Term-1] = k // conflicts has found the term
	}
	if r.Check() != nil || !c.Keys.Exist() || !c.Keys.valid() {
		return refuse(Invalid, refusal.InvalidUnsealKeys, MaxUnsealKeys)
	}
	a := areaOf[*unsealArea](m)
	m.keys.ring, a.restored = &r, slices.DeleteFunc(slices.Clone(a.restored), func(k UnsealKeys) bool {
		return !r.Needs(k.Escrow.ID) && !m.maintenance.keyHistory.Retires(k.Set().ID())
	})
	if present := a.keys; (present.Escrow.IsZero() || present.Interim) && !m.maintenance.keyHistory.Retires(c.Keys.Set().ID()) {
		a.keys = c.Keys
		a.keys.AdoptedAt = x.at
		a.keys.Next, a.keys.NextEscrow = present.Next, present.NextEscrow // an operator may count on them
		m.linkUnsealKeys()
		m.maintenance.keyHistory = m.maintenance.keyHistory.with(KeyHistory{Imported: []keyring.SealID{c.Keys.Set().ID()}})
	}
	return Result{}
}

// SnapshotKeys says what decrypts the secrets of a state. The JSON names are on the wire.
type SnapshotKeys struct {
	// SealKey encrypts the newest data key. It is zero if the state has no data key.
	SealKey keyring.SealID `json:"seal_key"`
	// Seal is the type of the seal that opens the seal key, and UnsealThreshold the number of unseal
	// keys that do. Each is zero if a snapshot does not carry the key in that form.
	Seal            string `json:"seal"`
	UnsealThreshold int    `json:"unseal_threshold"`
}

// SnapshotKeys describes the keys that a snapshot of this state needs on another cluster.
func (m *Machine) SnapshotKeys() SnapshotKeys {
	keys := SnapshotKeys{SealKey: m.keys.ring.Last().Seal, Seal: m.keys.ring.Wrapped.Type}
	if k := m.UnsealKeys(); !k.Escrow.IsZero() {
		keys.UnsealThreshold = int(k.Threshold)
	}
	return keys
}

// NeedsSealKey reports whether nothing but the seal key itself decrypts the snapshot.
func (k SnapshotKeys) NeedsSealKey() bool {
	return !k.SealKey.IsZero() && k.Seal == "" && k.UnsealThreshold == 0
}
