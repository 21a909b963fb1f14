package site

import (
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/refusal"
)

// maxRestoredUnsealKeys bounds the sets of other clusters' unseal keys that a state remembers.
const maxRestoredUnsealKeys = 8

// RowRestoredUnsealKeys is the kind of the snapshot rows of other clusters' unseal keys.
const RowRestoredUnsealKeys core.RowKind = 196

// RestoredUnsealKeys describes the unseal keys that came with the snapshots of other clusters, and
// whose seal key still encrypts data keys. They admit no node. The caller must not modify them.
func RestoredUnsealKeys(m *core.Machine) []UnsealKeys {
	return neededFor(m.Keys.Ring, core.AreaOf[*unsealArea](m).restored)
}

// RefusedUnsealKeys describes the unseal keys of restored snapshots that never become those of this cluster,
// because a rotation has locked them out.
func RefusedUnsealKeys(m *core.Machine) []UnsealKeys {
	return slices.DeleteFunc(slices.Clone(core.AreaOf[*unsealArea](m).restored), func(k UnsealKeys) bool {
		return !Of(m).keyHistory.Retires(k.Set().ID())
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
func ReencryptUnsealKeys(m *core.Machine, k UnsealKeys) { core.AreaOf[*unsealArea](m).keys = k }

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

func (*AdoptUnsealKeys) Kind() core.Kind                      { return KindAdoptUnsealKeys }
func (*AdoptUnsealKeys) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*AdoptUnsealKeys) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }

func (*AdoptUnsealKeys) Needs() core.Requirement {
	return core.Since(core.EscrowVersion, refusal.UnsealKeysUnsupported)
}

func (c *AdoptUnsealKeys) Conflicts(m *core.Machine) bool {
	return c.Keys.outdated(m) || slices.ContainsFunc(c.DataKeys, func(k keyring.Key) bool {
		present, exists := m.Keys.Ring.Key(k.Term)
		return !exists || !present.SameTerm(k)
	})
}

func (c *AdoptUnsealKeys) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	r := *m.Keys.Ring
	r.Keys = slices.Clone(r.Keys)
	for _, k := range c.DataKeys {
		r.Keys[k.Term-1] = k // conflicts has found the term
	}
	if r.Check() != nil || !c.Keys.Exist() || !c.Keys.valid() {
		return core.Refuse(core.Invalid, refusal.InvalidUnsealKeys, MaxUnsealKeys)
	}
	a := core.AreaOf[*unsealArea](m)
	m.Keys.Ring, a.restored = &r, slices.DeleteFunc(slices.Clone(a.restored), func(k UnsealKeys) bool {
		return !r.Needs(k.Escrow.ID) && !Of(m).keyHistory.Retires(k.Set().ID())
	})
	if present := a.keys; (present.Escrow.IsZero() || present.Interim) && !Of(m).keyHistory.Retires(c.Keys.Set().ID()) {
		a.keys = c.Keys
		a.keys.AdoptedAt = x.At
		a.keys.Next, a.keys.NextEscrow = present.Next, present.NextEscrow // an operator may count on them
		linkUnsealKeys(m)
		Of(m).keyHistory = Of(m).keyHistory.with(KeyHistory{Imported: []keyring.SealID{c.Keys.Set().ID()}})
	}
	return core.Result{}
}

// SnapshotKeysOf describes the keys that a snapshot of this state needs on another cluster.
func SnapshotKeysOf(m *core.Machine) restore.SnapshotKeys {
	keys := restore.SnapshotKeys{SealKey: m.Keys.Ring.Last().Seal, Seal: m.Keys.Ring.Wrapped.Type}
	if k := UnsealKeysOf(m); !k.Escrow.IsZero() {
		keys.UnsealThreshold = int(k.Threshold)
	}
	return keys
}
