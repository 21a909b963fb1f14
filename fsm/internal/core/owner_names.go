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
	// Pinnable has the sorted keys of the external groups that Key stood for, and Mounts has their login methods.
	Pinnable []string `cbor:"4,keyasint,omitempty"`
	Mounts   []string `cbor:"5,keyasint,omitempty"`
}

func findName(names []selectedName, key string, isGroup bool) *selectedName {
	for i := range names {
		if names[i].Key == key && names[i].IsGroup == isGroup {
			return &names[i]
		}
	}
	return nil
}

// selectNames resolves the owners and groups that the filters name. skip may be nil.
func (m *Machine) selectNames(filters []*filter.Filter, skip func(*filter.Condition) bool) (names []selectedName) {
	for _, f := range filters {
		for _, c := range ownerConditions(f, nil) {
			if skip != nil && skip(c) {
				continue
			}
			isGroup := c.Field == filter.Group
			for _, key := range m.keysOfOwner(f, c) {
				if findName(names, key, isGroup) == nil {
					names = append(names, m.selectName(key, isGroup))
				}
			}
		}
	}
	return names
}

func (m *Machine) selectName(key string, isGroup bool) selectedName {
	store := m.Entities.Store
	var ids, pinnable, mounts []string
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
		if alias := groups[i].Alias; alias != nil {
			pinnable, mounts = append(pinnable, alias.Key.String()), append(mounts, alias.Mount)
		}
		for _, id := range store.Subgroups(groups[i]) {
			groups = append(groups, store.Group(id))
		}
		for _, id := range store.Members(groups[i]) {
			e, _ := store.Entity(id)
			ids = append(append(ids, id.String()), e.Merged.Strings()...)
		}
	}
	sorted := func(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
	return selectedName{key, isGroup, sorted(ids), sorted(pinnable), sorted(mounts)}
}

// formerOwners decides the conditions on owners and groups as they were decided when the names were resolved.
type formerOwners []selectedName

func hasSorted(list []string, s string) bool {
	_, found := slices.BinarySearch(list, s)
	return found
}

func (o *formerOwners) IsOwner(entity, owner string) bool {
	name := findName(*o, owner, false)
	return name != nil && hasSorted(name.Entities, entity)
}

func (o *formerOwners) InGroup(entity string, pin token.Pin, group string) bool {
	name := findName(*o, group, true)
	if name == nil {
		return false
	}
	wasMember, isPinned := hasSorted(name.Entities, entity), false
	for key := range pin.Groups.All {
		isPinned = isPinned || hasSorted(name.Pinnable, key)
	}
	if pin.Limits != "" {
		return wasMember && (isPinned || !hasSorted(name.Mounts, pin.Limits))
	}
	return wasMember || isPinned
}
