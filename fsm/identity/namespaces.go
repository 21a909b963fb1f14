package identity

import (
	"cmp"
	"math"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// The name of an entity or a group is a key, and tells its namespace. An alias belongs to the namespace of its
// owner. The changes that generate a name have a field home, which is not stored: Qualify sets it after each
// decoding.

// homePrefix is the start of the names that a change generates.
type homePrefix string

func (p *homePrefix) set(id namespace.ID) bool {
	if id != namespace.Root {
		*p = homePrefix(id.Prefix())
	}
	return true
}

// Qualify makes the change act in a namespace; see namespace.ID.Qualify.
func (c *EntityChange) Qualify(id namespace.ID) bool { return c.home.set(id) && id.Qualify(c.Name) }

// Qualify is that of EntityChange.
func (c *GroupChange) Qualify(id namespace.ID) bool { return c.home.set(id) && id.Qualify(c.Name) }

// Qualify is that of EntityChange.
func (c *AliasChange) Qualify(id namespace.ID) bool { return c.home.set(id) }

// Qualify is that of EntityChange.
func (c *GroupAliasChange) Qualify(id namespace.ID) bool { return c.home.set(id) }

// Qualify is that of EntityChange.
func (c *Claim) Qualify(id namespace.ID) bool { return c.home.set(id) }

// IDs is IDsWithin with the present bounds.
func (c *GroupChange) IDs() []ID { return c.IDsWithin(PresentBounds()) }

// IDsWithin returns the group and its members, within the bounds.
func (c *GroupChange) IDsWithin(b Bounds) []ID {
	ids := []ID{c.ID}
	if c.Members != nil {
		ids = append(ids, (*c.Members)[:min(len(*c.Members), b.Members)]...)
	}
	if c.Subgroups != nil {
		ids = append(ids, (*c.Subgroups)[:min(len(*c.Subgroups), b.Subgroups)]...)
	}
	return ids
}

// NameOf returns the name of the entity or group that has an ID itself, through a merge or in an alias.
func (s *Store) NameOf(id ID) (string, bool) {
	if e, ok := s.OfToken(id.String()); ok {
		return e.Name, true
	}
	if e, ok := s.EntityByAliasID(id); ok {
		return e.Name, true
	}
	if g := cmp.Or(s.Group(id), s.GroupByAliasID(id)); g != nil {
		return g.Name, true
	}
	return "", false
}

// namespaceIndex lists the entities or the groups outside of the root namespace, by namespace and ID.
type namespaceIndex struct {
	ids    ordered.Tree[ID]
	ledger *namespace.Ledger // may be nil
}

// indexedBytes is the estimated memory of an entry of a namespaceIndex.
const indexedBytes = footprint.TreeEntry + 64

// charge adds an entity or a group to the ledger if sign is 1, and subtracts it if sign is -1.
func (x *namespaceIndex) charge(name string, bytes, sign int) {
	x.ledger.AddMemory(name, sign*(bytes+indexedBytes))
}

// ReportTo makes the store add each later change of its entities and groups to l.
func (s *Store) ReportTo(l *namespace.Ledger) {
	s.byNamespace.ledger, s.groups.byNamespace.ledger = l, l
}

// CountInto adds all entities and groups to l.
func (s *Store) CountInto(l *namespace.Ledger) {
	for _, id := range ordered.All(s.byNamespace.ids) {
		e, at := s.findID(id)
		l.AddMemory(e.Name, entityFootprint(s.records.at(at), len(s.appendHashes(nil, &e)), &e)+indexedBytes)
	}
	for _, id := range ordered.All(s.groups.byNamespace.ids) {
		g := s.groups.byID[id]
		l.AddMemory(g.Name, g.footprint()+indexedBytes)
	}
}

func (x *namespaceIndex) add(name string, id ID) {
	if home := namespace.Of(name); home != namespace.Root {
		x.ids = ordered.Put(x.ids, home.Key(id.key()), id, 0)
	}
}

func (x *namespaceIndex) remove(name string, id ID) {
	if home := namespace.Of(name); home != namespace.Root {
		x.ids = ordered.Delete(x.ids, home.Key(id.key()))
	}
}

func (x *namespaceIndex) footprint() int { return ordered.Len(x.ids) * indexedBytes }

func (x *namespaceIndex) first(home namespace.ID, most int) (ids []ID) {
	for _, id := range namespace.Entries(x.ids, home) {
		if len(ids) == most {
			break
		}
		ids = append(ids, id)
	}
	return ids
}

func (s *Store) rootGroupCount() int { return s.GroupCount() - ordered.Len(s.groups.byNamespace.ids) }

// checkLinks refuses a write of g that takes its namespace beyond maxGroupLinks, or further beyond.
func (s *Store) checkLinks(g *Group, subgroups *[]ID, stamp Stamp) error {
	home := namespace.Of(g.Name)
	if home == namespace.Root || !stamp.Earlier {
		return nil
	}
	added := 1 + len(g.Policies)
	if old := s.Group(g.ID); old != nil {
		added -= 1 + len(old.Policies)
	}
	if subgroups != nil {
		added += len(*subgroups) - len(s.groups.subgroups[g.ID])
	}
	if added <= 0 {
		return nil
	}
	links := added
	for _, id := range namespace.Entries(s.groups.byNamespace.ids, home) {
		other := s.groups.byID[id]
		links += 1 + len(other.Policies) + len(other.Parents)
	}
	if links > maxGroupLinks {
		return refusal.New(refusal.TooManyGroupLinks, maxGroupLinks)
	}
	return nil
}

// InNamespace returns the next identities to delete with a namespace: some entities, or else one group.
func (s *Store) InNamespace(home namespace.ID, most int) (entities, groups []ID) {
	if entities = s.byNamespace.first(home, most); len(entities) > 0 {
		return entities, nil
	}
	return nil, s.groups.byNamespace.first(home, 1)
}

// AllInNamespace returns the identities of a namespace other than the root namespace.
func (s *Store) AllInNamespace(home namespace.ID) (entities, groups []ID) {
	return s.byNamespace.first(home, math.MaxInt), s.groups.byNamespace.first(home, math.MaxInt)
}

// VisitNamespaced calls visit with the kind and the name of each entity and group outside of the root namespace.
func (s *Store) VisitNamespaced(visit func(kind, key string)) {
	for _, id := range ordered.All(s.byNamespace.ids) {
		e, _ := s.findID(id)
		visit("entity", e.Name)
	}
	for _, id := range ordered.All(s.groups.byNamespace.ids) {
		visit("group", s.groups.byID[id].Name)
	}
}

// In returns the entity as a namespace sees it. ok is false if it belongs to another one.
func (e Entity) In(id namespace.ID) (_ Entity, ok bool) {
	if e.Name, ok = id.Name(e.Name); !ok {
		return Entity{}, false
	}
	return e, true
}

// In returns the group as a namespace sees it, or nil. g may be nil.
func (g *Group) In(id namespace.ID) *Group {
	if g == nil {
		return nil
	}
	switch name, ok := id.Name(g.Name); {
	case !ok:
		return nil
	case name != g.Name:
		named := *g
		named.Name = name
		return &named
	}
	return g
}

// In returns a copy whose methods Entities, SortedEntities, Groups and Group see only one namespace.
func (f *Frozen) In(id namespace.ID) *Frozen {
	if f.sees != namespace.All && f.sees != id {
		return &Frozen{sees: f.sees} // a part does not lead to another one
	}
	part := *f
	part.sees = id
	return &part
}
