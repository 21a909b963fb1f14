package entity

import (
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/refusal"
)

// PutEntity creates or changes an entity.
type PutEntity struct {
	Caller core.Caller           `cbor:"1,keyasint"`
	Change identity.EntityChange `cbor:"2,keyasint"`
}

func (*PutEntity) Kind() core.Kind         { return KindPutEntity }
func (*PutEntity) Scoped()                 {}
func (c *PutEntity) Sender() core.Caller   { return c.Caller }
func (*PutEntity) Needs() core.Requirement { return needsIdentity }

// Conflicts reports that the name of a new entity exists by now, which makes the request an update.
func (c *PutEntity) Conflicts(m *core.Machine) bool {
	if !c.Change.Create || c.Change.Name == nil {
		return false
	}
	_, exists := m.Entities.Store.EntityByName(*c.Change.Name)
	return exists
}

// Growth always admits disabling an entity.
func (c *PutEntity) Growth(*core.Machine) core.Growth {
	if ch := &c.Change; !ch.Create && ch.Name == nil && ch.Policies == nil && ch.Metadata == nil {
		return core.NoGrowth
	}
	return growthOfWrite(c.Change.Create)
}

func (c *PutEntity) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return m.Entities.Write(func(stamp identity.Stamp) error {
		if err := x.ResolveIdentities(m, c.Change.ID); err != nil {
			return err
		}
		if e, _ := x.Identities(m).Entity(c.Change.ID); renames(e.Name, c.Change.Name) {
			if err := m.CheckRenaming(e.Name, false); err != nil {
				return err
			}
		}
		return x.Identities(m).PutEntity(&c.Change, stamp)
	})
}

func (c *PutEntity) GoingBack(m *core.Machine) core.Outcome {
	before := rightsIn(m).withEntity(m.Identities().Entity(c.Change.ID))
	return restore.Keep(core.RemovalsHold, func(rw *rewind) {
		if c.Change.Disabled != nil {
			rw.noteDisabled(c.Change.ID, *c.Change.Disabled)
		}
		rw.keepLostRights(before)
		if e, _ := rw.Past.Identities().Entity(c.Change.ID); c.Change.Policies != nil {
			for name := range e.Policies.All {
				rw.keepEntityPolicyRemoval(&e, name)
			}
		}
	})
}

// renames reports whether a write with the optional name gives an object another one.
func renames(old string, name *string) bool { return name != nil && !identity.SameName(old, *name) }

func growthOfWrite(creates bool) core.Growth {
	if creates {
		return core.OrdinaryGrowth
	}
	return core.UpkeepGrowth
}

// DeleteEntities deletes entities, and revokes the certificates that are tied to their tokens. A
// missing entity is no error.
type DeleteEntities struct {
	Caller core.Caller   `cbor:"1,keyasint"`
	IDs    []identity.ID `cbor:"2,keyasint,omitempty"`
	// Name is that of a deletion by name. Only a Rewind reads it, because its moment may have an entity
	// of that name that the present lacks. Since RecoveryVersion.
	Name string `cbor:"3,keyasint,omitempty"`
}

func (*DeleteEntities) Kind() core.Kind         { return KindDeleteEntities }
func (*DeleteEntities) Scoped()                 {}
func (c *DeleteEntities) Sender() core.Caller   { return c.Caller }
func (*DeleteEntities) Traits() core.Traits     { return core.Traits{RelievesBudget: true} }
func (*DeleteEntities) Needs() core.Requirement { return needsIdentity }

func (c *DeleteEntities) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return m.Entities.Write(func(identity.Stamp) error {
		if most := m.Entities.Bounds().Deletions; len(c.IDs) > most {
			return refusal.New(refusal.TooManyEntityDeletions, most)
		}
		if err := x.ResolveIdentities(m, c.IDs...); err != nil {
			return err
		}
		for _, id := range c.IDs {
			if e, _ := x.Identities(m).Entity(id); e.Disabled && m.Meta.Supports(core.CreatorVersion) {
				m.RecordOffboarding(e.ID, &e) // a restore could not tell it from one that was deleted by accident
			}
			if deleteEntity(m, x, id) {
				leases.CertificatesOf(m).Table.StartHolderCheck()
			}
		}
		return nil
	})
}

func (c *DeleteEntities) GoingBack(m *core.Machine) core.Outcome {
	var deleted []deletedEntity
	for _, id := range c.IDs[:min(len(c.IDs), m.Entities.Bounds().Deletions)] {
		e, _ := m.Identities().Entity(id)
		deleted = append(deleted, deletedEntity{id, m.Identities().AllIDs(id.String()), e.Disabled})
	}
	return restore.Keep(core.RemovalsHold, func(rw *rewind) { rw.keepEntityDeletions(deleted, c.Name) })
}

// deleteEntity deletes an entity with all that belongs to it, and reports whether it existed. Its
// tokens stay stored, and are refused.
func deleteEntity(m *core.Machine, x *core.ApplyContext, id identity.ID) bool {
	loginmfa.ResolveTable(m, x).DeleteSecretsOf(id.String())
	before, _ := x.Identities(m).Entity(id)
	defer announceChange(m, &before)
	return x.Identities(m).DeleteEntity(id)
}

// announceChange calls Hooks.EntityChanged. before is zero if there was no such entity.
func announceChange(m *core.Machine, before *identity.Entity) {
	for _, hook := range m.Hooks.EntityChanged {
		hook(m, before)
	}
}

// MergeEntities merges entities into another one.
type MergeEntities struct {
	Caller core.Caller    `cbor:"1,keyasint"`
	Merge  identity.Merge `cbor:"2,keyasint"`
	// Force allows that several of the entities have a secret for one MFA method.
	Force bool `cbor:"3,keyasint,omitempty"`
}

func (*MergeEntities) Kind() core.Kind         { return KindMergeEntities }
func (*MergeEntities) Scoped()                 {}
func (c *MergeEntities) Sender() core.Caller   { return c.Caller }
func (*MergeEntities) Needs() core.Requirement { return needsIdentity }

func (c *MergeEntities) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return m.Entities.Write(func(stamp identity.Stamp) error {
		if err := x.ResolveIdentities(m, append([]identity.ID{c.Merge.To}, c.Merge.From[:min(len(c.Merge.From), identity.MaxMergeSources)]...)...); err != nil {
			return err
		}
		merged := *loginmfa.ResolveTable(m, x)
		for _, from := range c.Merge.From[:min(len(c.Merge.From), identity.MaxMergeSources)] {
			if from == c.Merge.To {
				continue // the store refuses the merge
			}
			e, _ := x.Identities(m).Entity(from)
			if err := m.CheckRenaming(e.Name, false); err != nil {
				return err
			}
			if err := merged.MoveSecrets(from.String(), c.Merge.To.String(), c.Force); err != nil {
				return err
			}
		}
		var before []identity.Entity
		for _, id := range append([]identity.ID{c.Merge.To}, c.Merge.From[:min(len(c.Merge.From), identity.MaxMergeSources)]...) {
			e, _ := x.Identities(m).Entity(id)
			before = append(before, e)
		}
		if err := x.Identities(m).Merge(&c.Merge, stamp); err != nil {
			return err
		}
		*loginmfa.ResolveTable(m, x) = merged
		for i := range before {
			announceChange(m, &before[i])
		}
		return nil
	})
}

func (c *MergeEntities) GoingBack(m *core.Machine) core.Outcome {
	before := rightsIn(m).withEntity(m.Identities().Entity(c.Merge.To))
	for _, id := range c.Merge.From[:min(len(c.Merge.From), identity.MaxMergeSources)] {
		before = before.withEntity(m.Identities().Entity(id))
	}
	return restore.Keep(core.RemovalsHold, func(rw *rewind) { rw.keepLostRights(before) })
}

// PutEntityAlias creates, changes or moves the alias of an entity.
type PutEntityAlias struct {
	Caller core.Caller          `cbor:"1,keyasint"`
	Change identity.AliasChange `cbor:"2,keyasint"`
	// Repeats marks a request that changes nothing. The command then has no effect, except in a Rewind whose
	// moment has the alias under another name or owner. Since RecoveryVersion.
	Repeats bool `cbor:"3,keyasint,omitempty"`
}

func (*PutEntityAlias) Kind() core.Kind                    { return KindPutEntityAlias }
func (*PutEntityAlias) Scoped()                            {}
func (c *PutEntityAlias) Sender() core.Caller              { return c.Caller }
func (c *PutEntityAlias) Growth(*core.Machine) core.Growth { return growthOfWrite(c.Change.Create) }
func (*PutEntityAlias) Needs() core.Requirement            { return needsIdentity }

// Conflicts reports that a new alias, or the derived ID of its new entity, exists by now.
func (c *PutEntityAlias) Conflicts(m *core.Machine) bool {
	_, exists := m.Entities.Store.EntityByAlias(c.Change.Mount, c.Change.Name)
	return c.Change.Create && exists || c.Change.CreateEntity && m.Entities.Store.Used(c.Change.Entity)
}

func (c *PutEntityAlias) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if c.Repeats {
		return core.Result{}
	}
	return m.Entities.Write(func(stamp identity.Stamp) error {
		if err := x.ResolveAuthAccessor(m, c.Change.Mount); err != nil {
			return err
		}
		if err := x.ResolveIdentities(m, c.Change.ID, c.Change.Entity); err != nil {
			return err
		}
		before, _ := x.Identities(m).EntityByAliasID(c.Change.ID)
		defer announceChange(m, &before)
		return x.Identities(m).PutAlias(&c.Change, stamp)
	})
}

func (c *PutEntityAlias) GoingBack(m *core.Machine) core.Outcome {
	return aliasEndHolds(m, c.Change.ID)
}

// DeleteEntityAlias deletes the alias of an entity. A missing one is no error.
type DeleteEntityAlias struct {
	Caller core.Caller `cbor:"1,keyasint"`
	ID     identity.ID `cbor:"2,keyasint"`
}

func (*DeleteEntityAlias) Kind() core.Kind         { return KindDeleteEntityAlias }
func (*DeleteEntityAlias) Scoped()                 {}
func (c *DeleteEntityAlias) Sender() core.Caller   { return c.Caller }
func (*DeleteEntityAlias) Needs() core.Requirement { return needsIdentity }

func (c *DeleteEntityAlias) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return m.Entities.Write(func(stamp identity.Stamp) error {
		if err := x.ResolveIdentities(m, c.ID); err != nil {
			return err
		}
		before, _ := x.Identities(m).EntityByAliasID(c.ID)
		defer announceChange(m, &before)
		x.Identities(m).DeleteAlias(c.ID, stamp)
		return nil
	})
}

func (c *DeleteEntityAlias) GoingBack(m *core.Machine) core.Outcome { return aliasEndHolds(m, c.ID) }

// PutGroup creates or changes a group.
type PutGroup struct {
	Caller core.Caller          `cbor:"1,keyasint"`
	Change identity.GroupChange `cbor:"2,keyasint"`
	// IfVersion is the version that the group must have, or 0 for any.
	IfVersion uint64 `cbor:"3,keyasint,omitempty"`
}

func (*PutGroup) Kind() core.Kind                    { return KindPutGroup }
func (*PutGroup) Scoped()                            {}
func (c *PutGroup) Sender() core.Caller              { return c.Caller }
func (c *PutGroup) Growth(*core.Machine) core.Growth { return growthOfWrite(c.Change.Create) }

func (c *PutGroup) Needs() core.Requirement {
	if c.IfVersion != 0 {
		return needsGroupCAS
	}
	return needsIdentity
}

// Conflicts reports that the group has another version, or that the name of a new group exists by now,
// which makes the request an update.
func (c *PutGroup) Conflicts(m *core.Machine) bool {
	if g := m.Entities.Store.Group(c.Change.ID); g != nil && c.IfVersion != 0 {
		return g.Version != c.IfVersion
	}
	return c.Change.Create && c.Change.Name != nil && m.Entities.Store.GroupByName(*c.Change.Name) != nil
}

func (c *PutGroup) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return m.Entities.Write(func(stamp identity.Stamp) error {
		if err := x.ResolveIdentities(m, c.Change.IDsWithin(stamp.Bounds())...); err != nil {
			return err
		}
		if g := x.Identities(m).Group(c.Change.ID); g != nil && renames(g.Name, c.Change.Name) {
			if err := m.CheckRenaming(g.Name, true); err != nil {
				return err
			}
		}
		return x.Identities(m).PutGroup(&c.Change, stamp)
	})
}

func (c *PutGroup) GoingBack(m *core.Machine) core.Outcome {
	before := rightsIn(m).withGroup(m.Identities().Group(c.Change.ID))
	return restore.Keep(core.RemovalsHold, func(rw *rewind) {
		rw.keepLostRights(before)
		if g := rw.Past.Identities().Group(c.Change.ID); g != nil {
			rw.keepGroupLists(g, &c.Change)
		}
	})
}

// DeleteGroup deletes a group. A missing one is no error.
type DeleteGroup struct {
	Caller core.Caller `cbor:"1,keyasint"`
	ID     identity.ID `cbor:"2,keyasint"`
	Name   string      `cbor:"3,keyasint,omitempty"` // as in DeleteEntities
}

func (*DeleteGroup) Kind() core.Kind         { return KindDeleteGroup }
func (*DeleteGroup) Scoped()                 {}
func (c *DeleteGroup) Sender() core.Caller   { return c.Caller }
func (*DeleteGroup) Needs() core.Requirement { return needsIdentity }

func (c *DeleteGroup) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return m.Entities.Write(func(stamp identity.Stamp) error {
		if err := x.ResolveIdentities(m, c.ID); err != nil {
			return err
		}
		x.Identities(m).DeleteGroup(c.ID, stamp)
		return nil
	})
}

func (c *DeleteGroup) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.RemovalsHold, func(rw *rewind) {
		rw.keepGroupDeletion(rw.Past.Identities().Group(c.ID))
		rw.keepGroupDeletion(rw.Past.Identities().GroupByName(c.Name))
	})
}

// PutGroupAlias creates, changes or moves the alias of a group.
type PutGroupAlias struct {
	Caller  core.Caller               `cbor:"1,keyasint"`
	Change  identity.GroupAliasChange `cbor:"2,keyasint"`
	Repeats bool                      `cbor:"3,keyasint,omitempty"` // as in PutEntityAlias
}

func (*PutGroupAlias) Kind() core.Kind                    { return KindPutGroupAlias }
func (*PutGroupAlias) Scoped()                            {}
func (c *PutGroupAlias) Sender() core.Caller              { return c.Caller }
func (c *PutGroupAlias) Growth(*core.Machine) core.Growth { return growthOfWrite(c.Change.Create) }
func (*PutGroupAlias) Needs() core.Requirement            { return needsIdentity }

func (c *PutGroupAlias) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if c.Repeats {
		return core.Result{}
	}
	return m.Entities.Write(func(stamp identity.Stamp) error {
		if err := x.ResolveAuthAccessor(m, c.Change.Mount); err != nil {
			return err
		}
		if err := x.ResolveIdentities(m, c.Change.ID, c.Change.Group); err != nil {
			return err
		}
		return x.Identities(m).PutGroupAlias(&c.Change, stamp)
	})
}

func (c *PutGroupAlias) GoingBack(m *core.Machine) core.Outcome {
	return groupAliasEndHolds(m, c.Change.ID, c.Change.Group)
}

// DeleteGroupAlias deletes the alias of a group, which loses its members. A missing one is no error.
type DeleteGroupAlias struct {
	Caller core.Caller `cbor:"1,keyasint"`
	ID     identity.ID `cbor:"2,keyasint"`
}

func (*DeleteGroupAlias) Kind() core.Kind         { return KindDeleteGroupAlias }
func (*DeleteGroupAlias) Scoped()                 {}
func (c *DeleteGroupAlias) Sender() core.Caller   { return c.Caller }
func (*DeleteGroupAlias) Needs() core.Requirement { return needsIdentity }

func (c *DeleteGroupAlias) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return m.Entities.Write(func(stamp identity.Stamp) error {
		if err := x.ResolveIdentities(m, c.ID); err != nil {
			return err
		}
		x.Identities(m).DeleteGroupAlias(c.ID, stamp)
		return nil
	})
}

func (c *DeleteGroupAlias) GoingBack(m *core.Machine) core.Outcome {
	return groupAliasEndHolds(m, c.ID, identity.ID{})
}
