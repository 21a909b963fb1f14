package fsm

import (
	"errors"
	"time"

	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/refusal"
)

// dataKeys holds the sealed keys that encrypt secrets and batch tokens. A copy is immutable.
type dataKeys struct {
	ring *keyring.Ring // never nil
}

func (s *dataKeys) init(*Machine) { s.ring = &keyring.Ring{} }

// AddKey adds the data key of the next term to the keyring. The proposer has sealed it; apply sets
// Key.Installed and Key.Cluster. The result is Stale if another key was added first.
type AddKey struct {
	Caller Caller      `cbor:"1,keyasint,omitzero"`
	Key    keyring.Key `cbor:"2,keyasint"`
}

func (*AddKey) Kind() Kind       { return KindAddKey }
func (c *AddKey) caller() Caller { return c.Caller }

// conflicts reports whether the key is not that of the next term.
func (c *AddKey) conflicts(m *Machine) bool { return c.Key.Term != m.keys.ring.Last().Term+1 }

func (c *AddKey) apply(m *Machine, x *applyContext) Result {
	k := c.Key
	k.Installed, k.Cluster = x.at, m.meta.cluster.ClusterID
	if !m.Initialized() {
		return refuse(Invalid, refusal.KeyringBeforeInit)
	}
	if err := m.keys.ring.CheckNext(k); err != nil {
		return refuseFor(Invalid, err)
	}
	m.keys.ring = m.keys.ring.With(k)
	return Result{}
}

// PutKeyRotation changes when the leader adds a new key automatically. Nil fields stay as they are.
type PutKeyRotation struct {
	Caller     Caller         `cbor:"1,keyasint"`
	Disabled   *bool          `cbor:"2,keyasint"`
	Interval   *time.Duration `cbor:"3,keyasint"`
	Operations *int64         `cbor:"4,keyasint"`
}

func (*PutKeyRotation) Kind() Kind       { return KindPutKeyRotation }
func (c *PutKeyRotation) caller() Caller { return c.Caller }

// apply changes nothing if the resulting settings are invalid.
func (c *PutKeyRotation) apply(m *Machine, _ *applyContext) Result {
	r := m.keys.ring.Rotation
	setIfPresent(&r.Disabled, c.Disabled)
	setIfPresent(&r.Interval, c.Interval)
	setIfPresent(&r.Operations, c.Operations)
	if err := r.Check(); err != nil {
		return refuseFor(Invalid, err)
	}
	m.keys.ring = m.keys.ring.Rotated(r)
	return Result{}
}

func (s *dataKeys) check(*Machine) error { return s.ring.Check() }

// memory counts nothing: the keys are few and small.
func (*dataKeys) memory() []memoryCount { return nil }

// merge selects the keyring. Keys are never removed, so the present keyring includes the keys of any
// earlier snapshot of the same cluster. A snapshot of another cluster brings its own keyring, which
// needs the seal key of that cluster.
func (s *dataKeys) merge(mg *restoreMerge) {
	if mg.sameCluster || !mg.snapshotHasKeys {
		s.ring = mg.present.keys.ring
	}
}

// RowKeyring is the kind of the snapshot rows of the data keys.
const RowKeyring RowKind = 100

func (s *dataKeys) rowTypes(*Restorer) []rowType {
	return []rowType{{RowKeyring, "keyring", decoding(s.restore)}}
}

// restore sets the keyring from its only row.
func (s *dataKeys) restore(r keyring.Ring) error {
	if !s.ring.IsZero() || r.IsZero() {
		return errors.New("an empty keyring, or a second one")
	}
	s.ring = &r
	return nil
}

func (s *dataKeys) freeze(*Machine) frozenArea { return *s }
func (s dataKeys) rows() []rowSet              { return []rowSet{rowIf(!s.ring.IsZero(), RowKeyring, *s.ring)} }
func (dataKeys) portable() frozenArea          { return nil }
