package core

import (
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// keysOfOwner returns the keys of the entities or groups that a condition of f may stand for.
func (m *Machine) keysOfOwner(f *filter.Filter, c *filter.Condition) (keys []string) {
	if !c.NamesLocalOwner() {
		return []string{c.Value}
	}
	for _, home := range f.HomesOf(c, m.Namespaces.Table) {
		keys = append(keys, home.Key(c.Value))
	}
	return keys
}

// CheckRenaming refuses to take its name from an entity or a group that a lock selects by that name.
func (m *Machine) CheckRenaming(key string, isGroup bool) error {
	if !m.Meta.Supports(lockEscapeVersion) || key == "" {
		return nil
	}
	isKey := func(named string) bool { return identity.SameName(named, key) }
	for _, l := range m.Tokens.FilterLocks {
		f := l.Selector.Filter
		for _, c := range ownerConditions(f, nil) {
			if (c.Field == filter.Group) == isGroup && slices.ContainsFunc(m.keysOfOwner(f, c), isKey) {
				return refusal.New(refusal.RenamingEscapesLock, l.Name, namespace.NameOf(key))
			}
		}
	}
	return nil
}

// selectedName lists the entities that the name or ID of an owner or a group stood for at one moment.
// The CBOR keys are on disk: never reuse one.
type selectedName struct {
	Key      string   `cbor:"1,keyasint,omitempty"` // "" for any group
	IsGroup  bool     `cbor:"2,keyasint,omitempty"`
	Entities []string `cbor:"3,keyasint,omitempty"` // sorted IDs, with those from before a merge
}

func findName(names []selectedName, key string, isGroup bool) *selectedName {
	for i := range names {
		if names[i].Key == key && names[i].IsGroup == isGroup {
			return &names[i]
		}
	}
	return nil
}

// selectNames resolves the owners and groups that the filters name.
func (m *Machine) selectNames(filters []*filter.Filter) (names []selectedName) {
	for _, f := range filters {
		for _, c := range ownerConditions(f, nil) {
			isGroup := c.Field == filter.Group
			for _, key := range m.keysOfOwner(f, c) {
				if findName(names, key, isGroup) == nil {
					names = append(names, selectedName{key, isGroup, m.entitiesOf(key, isGroup)})
				}
			}
		}
	}
	return names
}

// entitiesOf returns selectedName.Entities.
func (m *Machine) entitiesOf(key string, isGroup bool) (ids []string) {
	store := m.Entities.Store
	var groups []*identity.Group
	switch {
	case !isGroup:
		if e, found := store.Find(key); found {
			ids = append(e.Merged.Strings(), e.ID.String())
		}
	case key == "":
		groups = slices.Collect(store.Freeze().Groups)
	case store.FindGroup(key) != nil:
		groups = append(groups, store.FindGroup(key))
	}
	seen := map[identity.ID]bool{}
	for i := 0; i < len(groups); i++ {
		if seen[groups[i].ID] {
			continue
		}
		seen[groups[i].ID] = true
		for _, id := range store.Subgroups(groups[i]) {
			groups = append(groups, store.Group(id))
		}
		for _, id := range store.Members(groups[i]) {
			e, _ := store.Entity(id)
			ids = append(append(ids, id.String()), e.Merged.Strings()...)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// formerOwners decides the conditions on owners and groups as they were decided when the names were
// resolved. The present state decides only about the groups that a token carries itself.
type formerOwners struct {
	names   []selectedName
	present filter.Owners
}

func (o formerOwners) lists(entity, key string, isGroup bool) bool {
	name := findName(o.names, key, isGroup)
	if name == nil {
		return false
	}
	_, found := slices.BinarySearch(name.Entities, entity)
	return found
}

func (o formerOwners) IsOwner(entity, owner string) bool { return o.lists(entity, owner, false) }

func (o formerOwners) InGroup(entity string, pin token.Pin, group string) bool {
	wasMember := o.lists(entity, group, true)
	if pin.Limits != "" {
		return wasMember && o.present.InGroup(entity, pin, group)
	}
	return wasMember || o.present.InGroup("", pin, group)
}
