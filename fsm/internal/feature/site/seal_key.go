package site

import (
	"bytes"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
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

func (*RotateSealKey) Kind() core.Kind                      { return KindRotateSealKey }
func (*RotateSealKey) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }

func (*RotateSealKey) Needs() core.Requirement {
	return core.Since(SealVersion, refusal.SealKeyUnsupported)
}

func (c *RotateSealKey) Conflicts(m *core.Machine) bool {
	return !slices.EqualFunc(c.Keys, m.Keys.Ring.Keys, keyring.Key.SameTerm) ||
		c.Next.Term != m.Keys.Ring.Last().Term+1 ||
		!bytes.Equal(c.Escrow.PublicKey, UnsealKeysOf(m).Escrow.PublicKey) ||
		!bytes.Equal(c.NextEscrow.PublicKey, UnsealKeysOf(m).Next.PublicKey)
}

func (c *RotateSealKey) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	next := c.Next
	next.Installed, next.Cluster = x.At, m.Meta.Cluster.ClusterID
	r, err := m.Keys.Ring.Resealed(c.Keys, next, c.Wrapped, c.RevokeBatchTokens)
	switch {
	case err != nil:
		return core.RefuseFor(core.Invalid, err)
	case !c.Escrow.IsValid(), !c.NextEscrow.IsValid():
		return core.Refuse(core.Invalid, refusal.InvalidSealKey, keyring.MaxWrapped)
	}
	if m.ClusterVersion() >= core.ArchiveVersion {
		Of(m).keyHistory = OpeningKeysOf(m).afterRotation(next.Seal)
	}
	keys := &core.AreaOf[*unsealArea](m).keys
	m.Keys.Ring, keys.Escrow, keys.NextEscrow = r, c.Escrow, c.NextEscrow
	// A rotation ends a change of the seal. The last snapshots may need another seal than the present one.
	if m.Meta.Supports(ScheduleFoldersVersion) && !c.Wrapped.IsZero() {
		for _, s := range Of(m).Schedules() {
			s.makeDue()
			Of(m).schedules[s.Name] = s
		}
	}
	return core.Result{}
}

// PutWrappedSealKey stores the wrapped seal key, or removes it if Wrapped is zero. The result is
// Stale if the newest data key is encrypted with another seal key.
type PutWrappedSealKey struct {
	Wrapped keyring.WrappedKey `cbor:"1,keyasint,omitzero"`
}

func (*PutWrappedSealKey) Kind() core.Kind                      { return KindPutWrappedSealKey }
func (*PutWrappedSealKey) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }

func (*PutWrappedSealKey) Needs() core.Requirement {
	return core.Since(SealVersion, refusal.SealKeyUnsupported)
}

func (c *PutWrappedSealKey) Conflicts(m *core.Machine) bool {
	return !c.Wrapped.IsZero() && c.Wrapped.ID != m.Keys.Ring.Last().Seal
}

func (c *PutWrappedSealKey) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	if !c.Wrapped.IsValid() {
		return core.Refuse(core.Invalid, refusal.InvalidSealKey, keyring.MaxWrapped)
	}
	r := *m.Keys.Ring
	r.Wrapped = c.Wrapped
	m.Keys.Ring = &r
	return core.Result{}
}

// AdoptKeys gives a snapshot that is about to be restored its data keys under the seal key of the
// cluster whose keyring is present. It must not be called on a replica.
func AdoptKeys(m *core.Machine, keys []keyring.Key, present *keyring.Ring) {
	r := *m.Keys.Ring
	r.Keys, r.Wrapped, r.SealKey = keys, present.Wrapped, present.SealKey
	m.Keys.Ring = &r
}
