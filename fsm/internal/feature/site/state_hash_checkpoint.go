package site

import (
	"crypto/sha256"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
)

// StateHash is the state hash of most voters at the index of a checkpoint.
type StateHash struct {
	Index uint64            `cbor:"1,keyasint"`
	Hash  [sha256.Size]byte `cbor:"2,keyasint"`
}

// Checkpoint makes every replica compute its state hash at the index of the entry. It does not
// change the state.
type Checkpoint struct{}

func (*Checkpoint) Kind() core.Kind                      { return KindCheckpoint }
func (*Checkpoint) GoingBack(*core.Machine) core.Outcome { return core.Undone }

func (*Checkpoint) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	Of(m).checkpoint = x.Index
	return core.Result{}
}

// ConfirmCheckpoint announces the state hash of most voters at a checkpoint. A replica with another
// hash cannot be trusted. The hash is in the log, so that a replica that was offline learns of it,
// too.
type ConfirmCheckpoint struct {
	Majority StateHash `cbor:"1,keyasint"`
}

func (*ConfirmCheckpoint) Kind() core.Kind                      { return KindConfirmCheckpoint }
func (*ConfirmCheckpoint) GoingBack(*core.Machine) core.Outcome { return core.Undone }

func (c *ConfirmCheckpoint) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if c.Majority.Index == 0 || c.Majority.Index >= x.Index {
		return core.Refuse(core.Invalid, refusal.InvalidCheckpoint, c.Majority.Index, x.Index)
	}
	Of(m).majorityHash = c.Majority
	return core.Result{}
}

// Checkpoint returns the index of the last Checkpoint that this machine has applied, 0 if there was
// none since the last snapshot.
func (u *Maintenance) Checkpoint() uint64 { return u.checkpoint }

// MajorityHash returns the hash of the last ConfirmCheckpoint that this machine has applied.
func (u *Maintenance) MajorityHash() StateHash { return u.majorityHash }
