package core

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/ordered"
)

// IdentityVersion is the cluster version from which the state has entities and groups, and from
// which a child has the entity of its parent.
const IdentityVersion = 5

// IdentityArea holds the entities and groups.
type IdentityArea struct {
	Store *identity.Store

	Meta     *Metadata
	rules    *Rules
	settings *settingTable
}

func (a *IdentityArea) Init(m *Machine) {
	*a = IdentityArea{Store: identity.NewStore(), Meta: &m.Meta, rules: &m.Rules, settings: &m.settings}
}

// Identities returns the entities and groups. Callers must only read them.
func (m *Machine) Identities() *identity.Store { return m.Entities.Store }

// Identities returns the entities and groups.
func (f *Frozen) Identities() *identity.Frozen { return FrozenOf[frozenIdentities](f).Frozen }

// NextStamp returns the stamp of a write that begins the next authorisation epoch.
func (a *IdentityArea) NextStamp() identity.Stamp {
	return identity.Stamp{At: a.Meta.At, Epoch: a.rules.Epoch + 1, Earlier: !a.Meta.Supports(WideBoundsVersion)}
}

// Bounds returns the bounds of identities at the present cluster version.
func (a *IdentityArea) Bounds() identity.Bounds { return a.NextStamp().Bounds() }

// Write applies an operator's change, which begins a new authorisation epoch. The change needs no
// entry in Rules.Changes, because entities and groups store the epoch of their last change.
func (a *IdentityArea) Write(change func(identity.Stamp) error) Result {
	if err := change(a.NextStamp()); err != nil {
		return RefuseFor(Invalid, err)
	}
	a.BeginEpoch(true)
	return Result{}
}

// CauseIdentity is the cause of an EventPolicyChanged for a write of an entity or a group. Such a
// write uses that type of event because the clients of earlier releases empty their caches for it.
const CauseIdentity = "identity"

// BeginEpoch begins the epoch of NextStamp, with an event if the rights of tokens may have changed.
func (a *IdentityArea) BeginEpoch(rightsChanged bool) {
	a.rules.Epoch++
	if rightsChanged {
		a.Meta.Events.Add(Event{Type: EventPolicyChanged, Cause: CauseIdentity, More: true})
	}
}

// adoptEarlierTokens upgrades a state from before IdentityVersion. Its users keep their derived IDs,
// and each child token gets the entity of its tree. It reads every token, once in the life of a
// cluster. It does so in one step, because some tokens of a disabled entity would go on working
// until it has finished.
func (m *Machine) adoptEarlierTokens() {
	for _, mt := range ordered.All(m.Mounts.Enabled) {
		if mt.Auth() && mt.Path != TokenMount {
			m.Entities.Store.KeepDerivedIDs(mt.Accessor)
		}
	}
	if m.Tokens.Forest.InheritEntities() > 0 {
		m.Tokens.coverDescendants()
	}
}

func (a *IdentityArea) Check(*Machine) error {
	if entities, groups := a.Store.Footprint(); !a.Meta.Supports(IdentityVersion) && entities+groups > 0 {
		return fmt.Errorf("identities at cluster version %d", a.Meta.Version)
	}
	return a.Store.Check(a.rules.Epoch)
}

func (a *IdentityArea) Memory() []MemoryCount {
	return []MemoryCount{
		{"entities", func() int { n, _ := a.Store.Footprint(); return n }},
		{"groups", func() int { _, n := a.Store.Footprint(); return n }},
	}
}

// The kinds of objects in the report of a restore.
const (
	ChangeOfEntity         = "entity"
	changeOfDisabledEntity = "disabled_entity"
	changeOfGroup          = "group"
)

func (*IdentityArea) BelongsTo() Side { return Data }
func (*IdentityArea) Scoped()         {}

// Merge takes the identities of the snapshot. Disabled entities stay disabled, as locks stay.
func (a *IdentityArea) Merge(mg *RestoreMerge) {
	if !a.Meta.Supports(IdentityVersion) {
		return
	}
	if !mg.Snapshot.Supports(IdentityVersion) {
		mg.Restored.adoptEarlierTokens()
	}
	if !mg.SameCluster && !mg.KeepsEnded {
		return
	}
	present := mg.Present.Entities.Store
	stamp := identity.Stamp{At: a.Meta.At, Epoch: a.rules.Epoch, Earlier: !a.Meta.Supports(WideBoundsVersion)}
	for _, name := range a.Store.KeepDisabled(present, stamp) {
		mg.Kept.Add(changeOfDisabledEntity, RestoreKeeps, name)
	}
	if a.Meta.Supports(CreatorVersion) {
		mg.KeepOffboardings(stamp)
	}
	if !mg.Preview {
		a.Store.KeepRetired(present)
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

func (a *IdentityArea) RowTypes(*Restorer) []RowType {
	s := a.Store
	return []RowType{
		NewRowType(RowGroup, "groups", s.RestoreGroup),
		NewRowType(RowEntity, "entities", s.RestoreEntity),
		NewRowType(RowRetiredEntity, "retired_entity_ids", s.RestoreRetiredID),
		NewRowType(RowDerivingMount, "mounts_with_derived_ids",
			func(mount string) error { s.KeepDerivedIDs(mount); return nil }),
		NewRowType(RowGroupEpoch, "group_epoch", func(epoch uint64) error { s.RestoreKeyDropped(epoch); return nil }),
	}
}

type frozenIdentities struct{ *identity.Frozen }

func (a *IdentityArea) Freeze(*Machine) FrozenArea { return frozenIdentities{a.Store.Freeze()} }
func (f frozenIdentities) Portable() FrozenArea    { return f }

func (f frozenIdentities) Rows() []RowSet {
	return []RowSet{
		RowsFrom(RowGroup, f.Groups), RowsFrom(RowEntity, f.EntityRows), RowsFrom(RowRetiredEntity, f.RetiredIDs),
		RowsOf(RowDerivingMount, f.DerivingMounts()), RowIf(f.KeyDropped() != 0, RowGroupEpoch, f.KeyDropped()),
	}
}

func (f frozenIdentities) Compare(c *RestoreComparison) {
	present := c.Present.Identities()
	CompareByName(&c.Changes, changeOfGroup, f.ComparableGroups(), present.ComparableGroups(),
		func(g identity.Group) (string, identity.Group) { return g.Name, g })
	f.Differences(present, func(name string, inRestored, inPresent bool) {
		c.Changes.Add(ChangeOfEntity, EffectOf(inRestored, inPresent), name)
	})
}

// HasEntity reports whether text is the ID of an entity. The ID of an entity that was merged into
// another one does not count.
func (m *Machine) HasEntity(text string) bool {
	id, ok := identity.ParseID(text)
	if ok {
		_, ok = m.Entities.Store.Entity(id)
	}
	return ok && id.String() == text
}
