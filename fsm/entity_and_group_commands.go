package fsm

import (
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/refusal"
)

// PutEntity creates or changes an entity.
type PutEntity struct {
	Caller Caller                `cbor:"1,keyasint"`
	Change identity.EntityChange `cbor:"2,keyasint"`
}

func (*PutEntity) Kind() Kind       { return KindPutEntity }
func (c *PutEntity) caller() Caller { return c.Caller }

func (*PutEntity) needs() requirement {
	return requirement{IdentityVersion, refusal.IdentityUnsupported}
}

// conflicts reports that the name of a new entity exists by now, which makes the request an update.
func (c *PutEntity) conflicts(m *Machine) bool {
	if !c.Change.Create || c.Change.Name == nil {
		return false
	}
	_, exists := m.identities.store.EntityByName(*c.Change.Name)
	return exists
}

// growth always admits disabling an entity.
func (c *PutEntity) growth(*Machine) growth {
	if ch := &c.Change; !ch.Create && ch.Name == nil && ch.Policies == nil && ch.Metadata == nil {
		return noGrowth
	}
	return growthOfWrite(c.Change.Create)
}

func (c *PutEntity) apply(m *Machine, _ *applyContext) Result {
	return m.identities.write(func(stamp identity.Stamp) error {
		return m.identities.store.PutEntity(&c.Change, stamp)
	})
}

func growthOfWrite(creates bool) growth {
	if creates {
		return ordinaryGrowth
	}
	return upkeepGrowth
}

// DeleteEntities deletes entities, and revokes the certificates that are tied to their tokens. A
// missing entity is no error.
type DeleteEntities struct {
	Caller Caller        `cbor:"1,keyasint"`
	IDs    []identity.ID `cbor:"2,keyasint,omitempty"`
	// Name is that of a deletion by name. Only a Rewind reads it, because its moment may have an entity
	// of that name that the present lacks. Since RecoveryVersion.
	Name string `cbor:"3,keyasint,omitempty"`
}

func (*DeleteEntities) Kind() Kind       { return KindDeleteEntities }
func (c *DeleteEntities) caller() Caller { return c.Caller }
func (*DeleteEntities) traits() traits   { return traits{relievesBudget: true} }

func (*DeleteEntities) needs() requirement {
	return requirement{IdentityVersion, refusal.IdentityUnsupported}
}

func (c *DeleteEntities) apply(m *Machine, _ *applyContext) Result {
	return m.identities.write(func(identity.Stamp) error {
		if len(c.IDs) > identity.MaxBatch {
			return refusal.New(refusal.TooManyEntityDeletions, identity.MaxBatch)
		}
		for _, id := range c.IDs {
			if e, _ := m.Identities().Entity(id); e.Disabled && m.meta.supports(CreatorVersion) {
				m.recordOffboarding(id, &e) // a restore could not tell it from one that was deleted by accident
			}
			if m.identities.deleteEntity(id) {
				m.certificates.table.StartHolderCheck()
			}
		}
		return nil
	})
}

// MergeEntities merges entities into another one.
type MergeEntities struct {
	Caller Caller         `cbor:"1,keyasint"`
	Merge  identity.Merge `cbor:"2,keyasint"`
	// Force allows that several of the entities have a secret for one MFA method.
	Force bool `cbor:"3,keyasint,omitempty"`
}

func (*MergeEntities) Kind() Kind       { return KindMergeEntities }
func (c *MergeEntities) caller() Caller { return c.Caller }

func (*MergeEntities) needs() requirement {
	return requirement{IdentityVersion, refusal.IdentityUnsupported}
}

func (c *MergeEntities) apply(m *Machine, _ *applyContext) Result {
	return m.identities.write(func(stamp identity.Stamp) error {
		merged := m.mfa
		for _, from := range c.Merge.From[:min(len(c.Merge.From), identity.MaxMergeSources)] {
			if from == c.Merge.To {
				continue // the store refuses the merge
			}
			if err := merged.table.MoveSecrets(from.String(), c.Merge.To.String(), c.Force); err != nil {
				return err
			}
		}
		err := m.identities.store.Merge(&c.Merge, stamp)
		if err == nil {
			m.mfa = merged
		}
		return err
	})
}

// PutEntityAlias creates, changes or moves the alias of an entity.
type PutEntityAlias struct {
	Caller Caller               `cbor:"1,keyasint"`
	Change identity.AliasChange `cbor:"2,keyasint"`
	// Repeats marks a request that changes nothing. The command then has no effect, except in a Rewind whose
	// moment has the alias under another name or owner. Since RecoveryVersion.
	Repeats bool `cbor:"3,keyasint,omitempty"`
}

func (*PutEntityAlias) Kind() Kind               { return KindPutEntityAlias }
func (c *PutEntityAlias) caller() Caller         { return c.Caller }
func (c *PutEntityAlias) growth(*Machine) growth { return growthOfWrite(c.Change.Create) }

func (*PutEntityAlias) needs() requirement {
	return requirement{IdentityVersion, refusal.IdentityUnsupported}
}

// conflicts reports that a new alias, or the derived ID of its new entity, exists by now.
func (c *PutEntityAlias) conflicts(m *Machine) bool {
	_, exists := m.identities.store.EntityByAlias(c.Change.Mount, c.Change.Name)
	return c.Change.Create && exists || c.Change.CreateEntity && m.identities.store.Used(c.Change.Entity)
}

func (c *PutEntityAlias) apply(m *Machine, _ *applyContext) Result {
	if c.Repeats {
		return Result{}
	}
	return m.identities.write(func(stamp identity.Stamp) error {
		if err := m.mounts.checkAuthAccessor(c.Change.Mount); err != nil {
			return err
		}
		return m.identities.store.PutAlias(&c.Change, stamp)
	})
}

// checkAuthAccessor returns a refusal unless a login method has that accessor.
func (t *MountTable) checkAuthAccessor(accessor string) error {
	if mt, ok := t.ByAccessor(accessor); !ok || !mt.Auth() {
		return refusal.New(refusal.UnknownMountAccessor, accessor)
	}
	return nil
}

// DeleteEntityAlias deletes the alias of an entity. A missing one is no error.
type DeleteEntityAlias struct {
	Caller Caller      `cbor:"1,keyasint"`
	ID     identity.ID `cbor:"2,keyasint"`
}

func (*DeleteEntityAlias) Kind() Kind       { return KindDeleteEntityAlias }
func (c *DeleteEntityAlias) caller() Caller { return c.Caller }

func (*DeleteEntityAlias) needs() requirement {
	return requirement{IdentityVersion, refusal.IdentityUnsupported}
}

func (c *DeleteEntityAlias) apply(m *Machine, _ *applyContext) Result {
	return m.identities.write(func(stamp identity.Stamp) error {
		m.identities.store.DeleteAlias(c.ID, stamp)
		return nil
	})
}

// PutGroup creates or changes a group.
type PutGroup struct {
	Caller Caller               `cbor:"1,keyasint"`
	Change identity.GroupChange `cbor:"2,keyasint"`
}

func (*PutGroup) Kind() Kind               { return KindPutGroup }
func (c *PutGroup) caller() Caller         { return c.Caller }
func (c *PutGroup) growth(*Machine) growth { return growthOfWrite(c.Change.Create) }

func (*PutGroup) needs() requirement {
	return requirement{IdentityVersion, refusal.IdentityUnsupported}
}

// conflicts reports that the name of a new group exists by now, which makes the request an update.
func (c *PutGroup) conflicts(m *Machine) bool {
	return c.Change.Create && c.Change.Name != nil && m.identities.store.GroupByName(*c.Change.Name) != nil
}

func (c *PutGroup) apply(m *Machine, _ *applyContext) Result {
	return m.identities.write(func(stamp identity.Stamp) error { return m.identities.store.PutGroup(&c.Change, stamp) })
}

// DeleteGroup deletes a group. A missing one is no error.
type DeleteGroup struct {
	Caller Caller      `cbor:"1,keyasint"`
	ID     identity.ID `cbor:"2,keyasint"`
	Name   string      `cbor:"3,keyasint,omitempty"` // as in DeleteEntities
}

func (*DeleteGroup) Kind() Kind       { return KindDeleteGroup }
func (c *DeleteGroup) caller() Caller { return c.Caller }

func (*DeleteGroup) needs() requirement {
	return requirement{IdentityVersion, refusal.IdentityUnsupported}
}

func (c *DeleteGroup) apply(m *Machine, _ *applyContext) Result {
	return m.identities.write(func(stamp identity.Stamp) error {
		m.identities.store.DeleteGroup(c.ID, stamp)
		return nil
	})
}

// PutGroupAlias creates, changes or moves the alias of a group.
type PutGroupAlias struct {
	Caller  Caller                    `cbor:"1,keyasint"`
	Change  identity.GroupAliasChange `cbor:"2,keyasint"`
	Repeats bool                      `cbor:"3,keyasint,omitempty"` // as in PutEntityAlias
}

func (*PutGroupAlias) Kind() Kind               { return KindPutGroupAlias }
func (c *PutGroupAlias) caller() Caller         { return c.Caller }
func (c *PutGroupAlias) growth(*Machine) growth { return growthOfWrite(c.Change.Create) }

func (*PutGroupAlias) needs() requirement {
	return requirement{IdentityVersion, refusal.IdentityUnsupported}
}

func (c *PutGroupAlias) apply(m *Machine, _ *applyContext) Result {
	if c.Repeats {
		return Result{}
	}
	return m.identities.write(func(stamp identity.Stamp) error {
		if err := m.mounts.checkAuthAccessor(c.Change.Mount); err != nil {
			return err
		}
		return m.identities.store.PutGroupAlias(&c.Change, stamp)
	})
}

// DeleteGroupAlias deletes the alias of a group, which loses its members. A missing one is no error.
type DeleteGroupAlias struct {
	Caller Caller      `cbor:"1,keyasint"`
	ID     identity.ID `cbor:"2,keyasint"`
}

func (*DeleteGroupAlias) Kind() Kind       { return KindDeleteGroupAlias }
func (c *DeleteGroupAlias) caller() Caller { return c.Caller }

func (*DeleteGroupAlias) needs() requirement {
	return requirement{IdentityVersion, refusal.IdentityUnsupported}
}

func (c *DeleteGroupAlias) apply(m *Machine, _ *applyContext) Result {
	return m.identities.write(func(stamp identity.Stamp) error {
		m.identities.store.DeleteGroupAlias(c.ID, stamp)
		return nil
	})
}
