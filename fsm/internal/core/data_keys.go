package core

import (
	"errors"
	"time"

	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/refusal"
)

// dataKeys holds the sealed keys that encrypt secrets and batch tokens. A copy is immutable.
type dataKeys struct {
	Ring *keyring.Ring // never nil
}

func (s *dataKeys) Init(*Machine) { s.Ring = &keyring.Ring{} }

// AddKey adds the data key of the next term to the keyring. The proposer has sealed it; Apply sets
// Key.Installed and Key.Cluster. The result is Stale if another key was added first.
type AddKey struct {
	Caller Caller      `cbor:"1,keyasint,omitzero"`
	Key    keyring.Key `cbor:"2,keyasint"`
}

func (*AddKey) Kind() Kind                 { return KindAddKey }
func (*AddKey) GoingBack(*Machine) Outcome { return FromPresent }
func (c *AddKey) Sender() Caller           { return c.Caller }

// Conflicts reports whether the key is not that of the next term.
func (c *AddKey) Conflicts(m *Machine) bool { return c.Key.Term != m.Keys.Ring.Last().Term+1 }

func (c *AddKey) Apply(m *Machine, x *ApplyContext) Result {
	k := c.Key
	k.Installed, k.Cluster = x.At, m.Meta.Cluster.ClusterID
	if !m.Initialized() {
		return Refuse(Invalid, refusal.KeyringBeforeInit)
	}
	if err := m.Keys.Ring.CheckNext(k); err != nil {
		return RefuseFor(Invalid, err)
	}
	m.Keys.Ring = m.Keys.Ring.With(k)
	return Result{}
}

// PutKeyRotation changes when the leader adds a new key automatically. Nil fields stay as they are.
type PutKeyRotation struct {
	Caller     Caller         `cbor:"1,keyasint"`
	Disabled   *bool          `cbor:"2,keyasint"`
	Interval   *time.Duration `cbor:"3,keyasint"`
	Operations *int64         `cbor:"4,keyasint"`
}

func (*PutKeyRotation) Kind() Kind                 { return KindPutKeyRotation }
func (*PutKeyRotation) GoingBack(*Machine) Outcome { return FromPresent }
func (c *PutKeyRotation) Sender() Caller           { return c.Caller }

// Apply changes nothing if the resulting settings are invalid.
func (c *PutKeyRotation) Apply(m *Machine, _ *ApplyContext) Result {
	r := m.Keys.Ring.Rotation
	SetIfPresent(&r.Disabled, c.Disabled)
	SetIfPresent(&r.Interval, c.Interval)
	SetIfPresent(&r.Operations, c.Operations)
	if err := r.Check(); err != nil {
		return RefuseFor(Invalid, err)
	}
	m.Keys.Ring = m.Keys.Ring.Rotated(r)
	return Result{}
}

func (s *dataKeys) Check(*Machine) error { return s.Ring.Check() }

// Memory counts nothing: the keys are few and small.
func (*dataKeys) Memory() []MemoryCount { return nil }

func (*dataKeys) BelongsTo() Side { return Site }

// Merge selects the keyring. Keys are never removed, so the present keyring includes the keys of any
// earlier snapshot of the same cluster. A snapshot of another cluster brings its own keyring, which
// needs the seal key of that cluster.
func (s *dataKeys) Merge(mg *RestoreMerge) {
	if mg.SameCluster || !mg.SnapshotHasKeys {
		s.Ring = mg.Present.Keys.Ring
	}
}

// RowKeyring is the kind of the snapshot rows of the data keys.
const RowKeyring RowKind = 100

func (s *dataKeys) RowTypes(*Restorer) []RowType {
	return []RowType{NewRowType(RowKeyring, "keyring", s.restore)}
}

// restore sets the keyring from its only row.
func (s *dataKeys) restore(r keyring.Ring) error {
	if !s.Ring.IsZero() || r.IsZero() {
		return errors.New("an empty keyring, or a second one")
	}
	s.Ring = &r
	return nil
}

func (s *dataKeys) Freeze(*Machine) FrozenArea { return *s }
func (s dataKeys) Rows() []RowSet              { return []RowSet{RowIf(!s.Ring.IsZero(), RowKeyring, *s.Ring)} }
func (dataKeys) Portable() FrozenArea          { return nil }
