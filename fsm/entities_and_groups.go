package fsm

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/ordered"
)

// IdentityVersion is the cluster version from which the state has entities and groups, and from
// which a child has the entity of its parent.
const IdentityVersion = 5

// identityArea holds the entities and groups.
type identityArea struct {
	store *identity.Store

	meta     *metadata
	rules    *Rules
	mfa      *MFA
	settings *settingTable
}

func (a *identityArea) init(m *Machine) {
	*a = identityArea{store: identity.NewStore(), meta: &m.meta, rules: &m.rules, mfa: &m.mfa, settings: &m.settings}
}

// Identities returns the entities and groups. Callers must only read them.
func (m *Machine) Identities() *identity.Store { return m.identities.store }

// Identities returns the entities and groups.
func (f *Frozen) Identities() *identity.Frozen { return frozenOf[frozenIdentities](f).Frozen }

// nextStamp returns the stamp of a write that begins the next authorisation epoch.
func (a *identityArea) nextStamp() identity.Stamp {
	return identity.Stamp{At: a.meta.at, Epoch: a.rules.epoch + 1}
}

// write applies an operator's change, which begins a new authorisation epoch. Entities and groups
// store the epoch of their last change, so it takes no place among the changes of Rules.
func (a *identityArea) write(change func(identity.Stamp) error) Result {
	if err := change(a.nextStamp()); err != nil {
		return refuseFor(Invalid, err)
	}
	a.beginEpoch(true)
	return Result{}
}

// causeIdentity is the cause of an EventPolicyChanged for a write of an entity or a group. The
// clients of earlier releases empty their caches for that type of event.
const causeIdentity = "identity"

// beginEpoch begins the epoch of nextStamp, with an event if the rights of tokens may have changed.
func (a *identityArea) beginEpoch(rightsChanged bool) {
	a.rules.epoch++
	if rightsChanged {
		a.meta.events.add(Event{Type: EventPolicyChanged, Cause: causeIdentity, More: true})
	}
}

// deleteEntity deletes an entity with all that belongs to it, and reports whether it existed. Its
// tokens stay stored, and are refused.
func (a *identityArea) deleteEntity(id identity.ID) bool {
	a.mfa.table.DeleteSecretsOf(id.String())
	return a.store.DeleteEntity(id)
}

// adoptEarlierTokens prepares a state from before IdentityVersion. Its users keep their derived
// IDs, and its children get the entity of their tree. It reads every token, once in the life of a
// cluster: until it has finished, a disabled entity would keep a part of its tokens.
func (m *Machine) adoptEarlierTokens() {
	for _, mt := range ordered.All(m.mounts.byPath) {
		if mt.Auth() && mt.Path != tokenMount {
			m.identities.store.KeepDerivedIDs(mt.Accessor)
		}
	}
	if m.tokens.forest.InheritEntities() > 0 {
		m.tokens.coverDescendants()
	}
}

func (a *identityArea) check(*Machine) error {
	if entities, groups := a.store.Footprint(); !a.meta.supports(IdentityVersion) && entities+groups > 0 {
		return fmt.Errorf("identities at cluster version %d", a.meta.version)
	}
	return a.store.Check(a.rules.epoch)
}

func (a *identityArea) memory() []memoryCount {
	return []memoryCount{
		{"entities", func() int { n, _ := a.store.Footprint(); return n }},
		{"groups", func() int { _, n := a.store.Footprint(); return n }},
	}
}

// The kinds of objects in the report of a restore.
const (
	changeOfEntity         = "entity"
	changeOfDisabledEntity = "disabled_entity"
	changeOfGroup          = "group"
)

// merge takes the identities of the snapshot. Disabled entities stay disabled, as locks stay. An
// entity with a TOTP secret stays too, because its password alone could otherwise enroll again.
func (a *identityArea) merge(mg *restoreMerge) {
	if !a.meta.supports(IdentityVersion) {
		return
	}
	if mg.snapshotClusterVersion < IdentityVersion {
		mg.restored.adoptEarlierTokens()
	}
	if !mg.sameCluster {
		return
	}
	present, stamp := mg.present.identities.store, identity.Stamp{At: a.meta.at, Epoch: a.rules.epoch}
	for _, name := range a.store.KeepDisabled(present, stamp) {
		mg.kept.add(changeOfDisabledEntity, RestoreKeeps, name)
	}
	if a.meta.supports(CreatorVersion) {
		mg.keepOffboardings(stamp)
	}
	for _, secret := range mg.present.mfa.table.Secrets {
		if e, ok := present.OfToken(secret.Entity); ok && a.mfa.table.HasMethod(secret.Method) {
			a.store.KeepAccounts(e, stamp)
		}
	}
	if !mg.preview {
		a.store.KeepRetired(present)
	}
}

// The kinds of the snapshot rows of identities.
const (
	RowGroup         RowKind = 230
	RowEntity        RowKind = 231
	RowRetiredEntity RowKind = 232 // derived ID of a deleted entity
	RowDerivingMount RowKind = 233 // accessor of a mount from before IdentityVersion
	RowGroupEpoch    RowKind = 234 // see identity.Frozen.KeyDropped
)

func (a *identityArea) rowTypes(*Restorer) []rowType {
	s := a.store
	return []rowType{
		{RowGroup, "groups", decoding(s.RestoreGroup)},
		{RowEntity, "entities", decoding(s.RestoreEntity)},
		{RowRetiredEntity, "retired_entity_ids", decoding(s.RestoreRetiredID)},
		{
			RowDerivingMount, "mounts_with_derived_ids",
			decoding(func(mount string) error { s.KeepDerivedIDs(mount); return nil }),
		},
		{RowGroupEpoch, "group_epoch", decoding(func(epoch uint64) error { s.RestoreKeyDropped(epoch); return nil })},
	}
}

type frozenIdentities struct{ *identity.Frozen }

func (a *identityArea) freeze(*Machine) frozenArea { return frozenIdentities{a.store.Freeze()} }
func (f frozenIdentities) portable() frozenArea    { return f }

func (f frozenIdentities) rows() []rowSet {
	return []rowSet{
		rowsFrom(RowGroup, f.Groups), rowsFrom(RowEntity, f.EntityRows), rowsFrom(RowRetiredEntity, f.RetiredIDs),
		rowsOf(RowDerivingMount, f.DerivingMounts()), rowIf(f.KeyDropped() != 0, RowGroupEpoch, f.KeyDropped()),
	}
}

func (f frozenIdentities) compare(c *restoreComparison) {
	present := c.present.Identities()
	compareByName(&c.changes, changeOfGroup, f.ComparableGroups(), present.ComparableGroups(),
		func(g identity.Group) (string, identity.Group) { return g.Name, g })
	f.Differences(present, func(name string, inRestored, inPresent bool) {
		c.changes.add(changeOfEntity, effectOf(inRestored, inPresent), name)
	})
}
