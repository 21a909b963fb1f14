package identity

import (
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Group grants policies to its members. The CBOR keys are on disk: never reuse one.
type Group struct {
	ID   ID     `cbor:"1,keyasint"`
	Name string `cbor:"2,keyasint"`
	// External marks a group whose members come from the logins at the mount of its alias.
	External bool              `cbor:"3,keyasint,omitempty"`
	Policies []string          `cbor:"4,keyasint,omitempty"` // sorted
	Metadata map[string]string `cbor:"5,keyasint,omitempty"`
	Parents  []ID              `cbor:"6,keyasint,omitempty"` // the groups that it is a member of, sorted
	Alias    *GroupAlias       `cbor:"7,keyasint,omitempty"`
	Created  token.Instant     `cbor:"8,keyasint"`
	Updated  token.Instant     `cbor:"9,keyasint"`
	Version  uint64            `cbor:"10,keyasint"` // counts the writes
	// Epoch is the authorisation epoch of the last change that concerns all members.
	Epoch uint64 `cbor:"11,keyasint"`
}

// GroupAlias is the name of an external group at one login method. The CBOR keys are on disk.
type GroupAlias struct {
	ID      ID            `cbor:"1,keyasint"`
	Mount   string        `cbor:"2,keyasint"` // its accessor
	Name    string        `cbor:"3,keyasint"`
	Created token.Instant `cbor:"4,keyasint"`
	Updated token.Instant `cbor:"5,keyasint"`
	// Key stands for the group in its members. Every write of the alias replaces it.
	Key ID `cbor:"6,keyasint"`
}

// key returns the ID under which entities list the group.
func (g *Group) key() ID {
	if g.Alias != nil {
		return g.Alias.Key
	}
	return g.ID
}

// followsMount reports whether the logins at a mount decide about the members.
func (g *Group) followsMount(mount string) bool { return g.Alias != nil && g.Alias.Mount == mount }

// Estimated memory of a group with its entries in all indexes, and of a link to a parent.
const (
	groupBytes      = 640
	groupAliasBytes = 320
	parentBytes     = 64
)

func (g *Group) footprint() int {
	n := groupBytes + footprint.Texts(g.Name, g.Name) + footprint.Lists(g.Policies) + footprint.Map(g.Metadata,
		footprint.Texts) +
		len(g.Parents)*parentBytes
	if a := g.Alias; a != nil {
		n += groupAliasBytes + footprint.Texts(a.Mount, a.Name, a.Name)
	}
	return n
}

// groupTable holds the groups with their indexes. Only sorted and keyDropped are state; the rest
// is derived from them and from the entities.
type groupTable struct {
	sorted ordered.Tree[*Group] // by ID
	// keyDropped is the last authorisation epoch at which a key ceased to stand for its group.
	keyDropped uint64

	byID, byKey, byAliasID map[ID]*Group
	byName                 map[string]*Group
	byAlias                map[mountedName]*Group
	members                map[ID]map[slot]struct{} // by key, also a dropped one: an undo can bring it back
	subgroups              map[ID]map[ID]struct{}
	byNamespace            namespaceIndex
}

// mountedName is the folded name of a group alias with the accessor of its mount.
type mountedName struct{ mount, name string }

func newGroupTable() groupTable {
	return groupTable{
		byID: map[ID]*Group{}, byKey: map[ID]*Group{}, byAliasID: map[ID]*Group{}, byName: map[string]*Group{},
		byAlias: map[mountedName]*Group{}, members: map[ID]map[slot]struct{}{}, subgroups: map[ID]map[ID]struct{}{},
	}
}

// put adds a group, or replaces the one with its ID. A group with a new key has no members.
func (t *groupTable) put(g *Group) {
	var parents []ID
	if old := t.byID[g.ID]; old != nil {
		parents = old.Parents
		t.unindex(old)
		if old.key() != g.key() {
			t.keyDropped = g.Epoch
		}
	}
	t.sorted = ordered.Put(t.sorted, g.ID.key(), g, g.footprint())
	t.byNamespace.add(g.Name, g.ID)
	t.byNamespace.charge(g.Name, g.footprint(), 1)
	t.byID[g.ID], t.byKey[g.key()], t.byName[fold(g.Name)] = g, g, g
	if a := g.Alias; a != nil {
		t.byAliasID[a.ID], t.byAlias[mountedName{a.Mount, fold(a.Name)}] = g, g
	}
	t.moveSubgroup(g.ID, parents, g.Parents)
}

// moveSubgroup updates the subgroups for a group whose parents change. It skips the common start and end of
// the lists, because most writes change at most one of many parents.
func (t *groupTable) moveSubgroup(id ID, before, after []ID) {
	for len(before) > 0 && len(after) > 0 && before[0] == after[0] {
		before, after = before[1:], after[1:]
	}
	for len(before) > 0 && len(after) > 0 && before[len(before)-1] == after[len(after)-1] {
		before, after = before[:len(before)-1], after[:len(after)-1]
	}
	for _, parent := range before {
		deleteFromSet(t.subgroups, parent, id)
	}
	for _, parent := range after {
		addToSet(t.subgroups, parent, id)
	}
}

// remove deletes a group that has no subgroups.
func (t *groupTable) remove(g *Group, epoch uint64) {
	t.unindex(g)
	t.moveSubgroup(g.ID, g.Parents, nil)
	t.keyDropped = epoch
	t.sorted = ordered.Delete(t.sorted, g.ID.key())
	t.byNamespace.remove(g.Name, g.ID)
}

func (t *groupTable) unindex(g *Group) {
	t.byNamespace.charge(g.Name, g.footprint(), -1)
	delete(t.byID, g.ID)
	delete(t.byKey, g.key())
	delete(t.byName, fold(g.Name))
	if a := g.Alias; a != nil {
		delete(t.byAliasID, a.ID)
		delete(t.byAlias, mountedName{a.Mount, fold(a.Name)})
	}
}

// moveMember updates the members for an entity whose group keys change, as moveSubgroup does.
func (t *groupTable) moveMember(at slot, before, after IDs) {
	if before == after {
		return
	}
	const n = len(ID{})
	for len(before) >= n && len(after) >= n && before[:n] == after[:n] {
		before, after = before[n:], after[n:]
	}
	for len(before) >= n && len(after) >= n && before[len(before)-n:] == after[len(after)-n:] {
		before, after = before[:len(before)-n], after[:len(after)-n]
	}
	for key := range before.All {
		deleteFromSet(t.members, key, at)
	}
	for key := range after.All {
		addToSet(t.members, key, at)
	}
}

func addToSet[T comparable](sets map[ID]map[T]struct{}, id ID, element T) {
	if sets[id] == nil {
		sets[id] = map[T]struct{}{}
	}
	sets[id][element] = struct{}{}
}

func deleteFromSet[T comparable](sets map[ID]map[T]struct{}, id ID, element T) {
	if delete(sets[id], element); len(sets[id]) == 0 {
		delete(sets, id)
	}
}

// keysWhere returns the keys that stand for a group which keep accepts.
func (t *groupTable) keysWhere(keys IDs, keep func(*Group) bool) (kept []ID) {
	for key := range keys.All {
		if g := t.byKey[key]; g != nil && keep(g) {
			kept = append(kept, key)
		}
	}
	return kept
}

// appendDirect appends the groups that the keys stand for.
func (t *groupTable) appendDirect(groups []*Group, keys IDs) []*Group {
	for key := range keys.All {
		if g := t.byKey[key]; g != nil {
			groups = append(groups, g)
		}
	}
	return groups
}

// appendAll appends the groups that the keys stand for, and their ancestors, to an empty list.
func (t *groupTable) appendAll(groups []*Group, keys IDs) []*Group {
	return t.appendAncestors(t.appendDirect(groups, keys))
}

// searchedGroups is the number of groups up to which searching a list is faster than a set.
const searchedGroups = 32

// appendAncestors appends the ancestors that the list lacks, nearest first.
func (t *groupTable) appendAncestors(groups []*Group) []*Group {
	var seen map[ID]bool // holds groups[:len(seen)]
	listed := func(g *Group) bool {
		if len(groups) <= searchedGroups {
			return slices.Contains(groups, g)
		}
		if seen == nil {
			seen = make(map[ID]bool, 2*len(groups))
		}
		for _, one := range groups[len(seen):] {
			seen[one.ID] = true
		}
		return seen[g.ID]
	}
	for i := 0; i < len(groups); i++ {
		for _, id := range groups[i].Parents {
			if parent := t.byID[id]; !listed(parent) {
				groups = append(groups, parent)
			}
		}
	}
	return groups
}

// GroupCount returns the number of groups.
func (s *Store) GroupCount() int { return ordered.Len(s.groups.sorted) }

// Group returns the group with that ID, or nil.
func (s *Store) Group(id ID) *Group { return s.groups.byID[id] }

// GroupByName returns the group with that name in any case, or nil.
func (s *Store) GroupByName(name string) *Group { return s.groups.byName[fold(name)] }

// GroupByAlias returns the group that has that name, in any case, at the mount with that accessor,
// or nil.
func (s *Store) GroupByAlias(mount, name string) *Group {
	return s.groups.byAlias[mountedName{mount, fold(name)}]
}

// GroupByAliasID returns the group that has the alias with that ID, or nil.
func (s *Store) GroupByAliasID(id ID) *Group { return s.groups.byAliasID[id] }

// NewGroupName returns a free name for a new group.
func (s *Store) NewGroupName(id ID) string { return s.NewGroupNameAt("", id) }

// NewGroupNameAt is NewGroupName for the namespace whose keys start with prefix.
func (s *Store) NewGroupNameAt(prefix string, id ID) string {
	return generatedName(prefix+"group_", id, func(name string) bool { return s.GroupByName(name) != nil })
}

// DirectGroups returns the groups that list the entity as a member.
func (s *Store) DirectGroups(e *Entity) []*Group { return s.groups.appendDirect(nil, e.groups) }

// Groups returns DirectGroups, followed by the groups that contain them at any depth.
func (s *Store) Groups(e *Entity) []*Group { return s.groups.appendAll(nil, e.groups) }

// InGroup reports whether the group with that ID is one of Groups.
func (s *Store) InGroup(e *Entity, id ID) bool {
	var buffer [searchedGroups]*Group
	return slices.Contains(s.groups.appendAll(buffer[:0], e.groups), s.Group(id))
}

// MemberCount returns the number of entities that are direct members of a group.
func (s *Store) MemberCount(g *Group) int { return len(s.groups.members[g.key()]) }

// Members returns the entities that are direct members of a group, sorted. Frozen.Members is for
// groups that are too large to read while writes wait.
func (s *Store) Members(g *Group) []ID {
	ids := make([]ID, 0, s.MemberCount(g))
	for at := range s.groups.members[g.key()] { // order: sorted below
		ids = append(ids, s.records.at(at).id())
	}
	slices.SortFunc(ids, ID.Compare)
	return ids
}

// Subgroups returns the groups that are direct members of a group, sorted.
func (s *Store) Subgroups(g *Group) []ID {
	return slices.SortedFunc(maps.Keys(s.groups.subgroups[g.ID]), ID.Compare)
}
