package entity

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/refusal"
)

var needsIdentityUndo = core.Since(core.IdentityUndoVersion, refusal.UndoUnsupported)

// ReturnEntities is the step of an undo that adds deleted entities again. Their tokens then work again.
type ReturnEntities struct {
	Entities []identity.EntityRow `cbor:"1,keyasint"`
	Secrets  []mfa.Secret         `cbor:"2,keyasint,omitempty"` // of these entities
}

func (*ReturnEntities) Kind() core.Kind                  { return KindReturnEntities }
func (*ReturnEntities) Needs() core.Requirement          { return needsIdentityUndo }
func (*ReturnEntities) Growth(*core.Machine) core.Growth { return core.OrdinaryGrowth }

// Conflicts reports that a name or an account is taken. It also waits until the deletion has revoked all tied
// certificates, because their revocation is published already.
func (c *ReturnEntities) Conflicts(m *core.Machine) bool {
	return leases.CertificatesOf(m).Table.ChecksHolders() || slices.ContainsFunc(c.Entities, func(row identity.EntityRow) bool {
		_, taken := m.Identities().Occupant(new(row.Entity()))
		return taken
	})
}

func (c *ReturnEntities) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	return m.Entities.Write(func(stamp identity.Stamp) error {
		if len(c.Entities) > identity.MaxBatch {
			return refusal.New(refusal.TooManyEntityDeletions, identity.MaxBatch)
		}
		for _, row := range c.Entities {
			_ = m.Identities().ReturnEntity(row.Entity(), stamp) // Conflicts has checked its keys
		}
		for _, s := range c.Secrets {
			if t := &loginmfa.Of(m).Table; s.Check() == nil && t.HasMethod(s.Method) && m.HasEntity(s.Entity) {
				t.PutSecret(s)
			}
		}
		return nil
	})
}

func (c *ReturnEntities) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.RemovalsHold, func(rw *rewind) {
		for _, row := range c.Entities {
			rw.keepEntityReturn(row.Entity())
		}
	})
}

// ReturnGroup is the step of an undo that adds a deleted group again.
type ReturnGroup struct {
	Deleted identity.DeletedGroup `cbor:"1,keyasint"`
	// Empty also removes the members that still list the group from before its deletion.
	Empty bool `cbor:"2,keyasint,omitempty"`
	// MissingSubgroups were deleted since. An undo of their deletion learns here that they have lost this parent.
	MissingSubgroups []identity.ID `cbor:"3,keyasint,omitempty"`
}

func (*ReturnGroup) Kind() core.Kind                      { return KindReturnGroup }
func (*ReturnGroup) GoingBack(*core.Machine) core.Outcome { return core.RemovalsHold }
func (*ReturnGroup) Needs() core.Requirement              { return needsIdentityUndo }
func (*ReturnGroup) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }

// Conflicts reports that the name or the alias is taken, or that the method of the alias is disabled.
func (c *ReturnGroup) Conflicts(m *core.Machine) bool {
	g := &c.Deleted.Group
	return m.Identities().GroupOccupant(g) != nil || g.Alias != nil && m.Mounts.CheckAuthAccessor(g.Alias.Mount) != nil
}

func (c *ReturnGroup) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	return m.Entities.Write(func(stamp identity.Stamp) error {
		if err := m.Identities().ReturnGroup(&c.Deleted, stamp); err != nil || !c.Empty {
			return err
		}
		return m.Identities().PutGroup(&identity.GroupChange{ID: c.Deleted.Group.ID, Members: &[]identity.ID{}}, stamp)
	})
}
