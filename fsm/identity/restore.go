package identity

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
)

// KeepDisabled disables the entities of a restored snapshot that have an ID or an account of an
// entity that is disabled in the present state, and returns their names. The IDs and accounts that
// the snapshot lacks are added: their user could otherwise log in as a new entity.
func (s *Store) KeepDisabled(present *Store, stamp Stamp) (names []string) {
	var disabled []Entity
	for at := range present.records.all {
		if e := present.records.at(at).entity(); e.Disabled {
			disabled = append(disabled, e)
		}
	}
	slices.SortFunc(disabled, func(a, b Entity) int { return a.ID.Compare(b.ID) })
	disable := func(restored Entity, found bool) {
		if found && s.Disable(restored, stamp) {
			names = append(names, restored.Name)
		}
	}
	for _, e := range disabled {
		for id := range e.Merged.with(e.ID).All {
			restored, at := s.findID(id)
			disable(restored, at != 0)
		}
		for a := range e.Aliases.All {
			disable(s.EntityByAlias(a.Mount, a.Name))
		}
		if e = s.withoutUsedKeys(e); s.Used(e.ID) {
			if e.Aliases == "" && e.Merged == "" || s.addKeys(&e, stamp) {
				continue
			}
			e = Entity{
				ID: s.unusedID(e.ID), Name: e.Name, Disabled: true, Created: stamp.At, Merged: e.Merged,
				Aliases: e.Aliases,
			}
		}
		if _, taken := s.EntityByName(e.Name); taken {
			e.Name = s.newNameOf(&e)
		}
		s.write(&e, stamp)
		names = append(names, e.Name)
	}
	return names
}

// newNameOf returns a generated name for an entity, in the namespace of its present name.
func (s *Store) newNameOf(e *Entity) string {
	return s.NewEntityNameAt(namespace.Of(e.Name).Prefix(), e.ID)
}

// Disable disables a stored entity, and reports whether it was enabled.
func (s *Store) Disable(e Entity, stamp Stamp) bool {
	if e.Disabled {
		return false
	}
	e.Disabled = true
	s.write(&e, stamp)
	return true
}

// KeepAccounts adds an entity of the present state that a restored snapshot lacks. It gets only its
// IDs and accounts, so it grants nothing that a first login would not.
func (s *Store) KeepAccounts(e Entity, stamp Stamp) {
	if s.Used(e.ID) {
		return
	}
	e = s.withoutUsedKeys(e)
	aliases := slices.Collect(e.Aliases.All)
	for i := range aliases {
		aliases[i].forgetLogins()
		aliases[i].Custom = ""
	}
	e.Name, e.Policies, e.Metadata, e.Aliases = s.newNameOf(&e), "", "", packAliases(aliases)
	e.Updated, e.epoch = stamp.At, stamp.Epoch
	s.put(&e)
}

// KeepAccount returns the entity that has an account of e, which is an entity of another state. If s has
// none, it adds one without rights, under another ID if that of e is in use.
func (s *Store) KeepAccount(e Entity, a Alias, stamp Stamp) Entity {
	if _, stored := s.EntityByAlias(a.Mount, a.Name); !stored {
		e.ID, e.Aliases = s.unusedID(e.ID), packAliases([]Alias{a})
		s.KeepAccounts(e, stamp)
	}
	holder, _ := s.EntityByAlias(a.Mount, a.Name)
	return holder
}

// withoutUsedKeys returns an entity of another state without its groups, and without the merged IDs
// and the accounts that s has.
func (s *Store) withoutUsedKeys(e Entity) Entity {
	var aliases []Alias
	for a := range e.Aliases.All {
		if _, taken := s.EntityByAlias(a.Mount, a.Name); !taken {
			a.ID = s.unusedID(a.ID) // a renamed alias has its ID in both states
			aliases = append(aliases, a)
		}
	}
	e.Aliases, e.groups, e.loginEpoch = packAliases(aliases), "", 0
	e.Merged = packIDs(slices.DeleteFunc(slices.Collect(e.Merged.All), s.Used))
	return e
}

// addKeys adds the aliases and merged IDs of e to the stored entity with its ID, and reports whether
// that entity has room for them.
func (s *Store) addKeys(e *Entity, stamp Stamp) bool {
	to, at := s.findID(e.ID)
	for a := range e.Aliases.All {
		if _, clash := to.Aliases.On(a.Mount); clash {
			return false
		}
	}
	to.Aliases = packAliases(slices.AppendSeq(slices.Collect(to.Aliases.All), e.Aliases.All))
	if to.Merged = to.Merged.with(slices.Collect(e.Merged.All)...); at == 0 || to.checkSize(stamp.Bounds()) != nil {
		return false
	}
	s.write(&to, stamp)
	return true
}

// unusedID returns id if no entity or alias has it, and otherwise a free ID that all replicas
// compute from it.
func (s *Store) unusedID(id ID) ID {
	for {
		if _, taken := s.EntityByAliasID(id); !taken && !s.Used(id) {
			return id
		}
		seed := sha256.Sum256(id[:])
		id, _ = NewID(bytes.NewReader(seed[:])) // the seed is long enough
	}
}

// KeepRetired retires the derived IDs that are retired in the present state, unless the restored
// snapshot has their entities.
func (s *Store) KeepRetired(present *Store) {
	for key := range ordered.All(present.retired) {
		if id := ID([]byte(key)); !s.Used(id) {
			s.retire(id)
		}
	}
}

// SameRights reports whether two versions of an entity grant the same, in the same state of the
// groups.
func (e *Entity) SameRights(other *Entity) bool {
	return e.Name == other.Name && e.Disabled == other.Disabled && e.Policies == other.Policies &&
		e.Metadata == other.Metadata &&
		e.groups == other.groups &&
		slices.EqualFunc(slices.Collect(e.Aliases.All), slices.Collect(other.Aliases.All), func(a, b Alias) bool {
			return a.Mount == b.Mount && a.Name == b.Name && a.Custom == b.Custom && a.reports == b.reports
		})
}

// RemoveMember takes an entity out of an internal or an external group.
func (s *Store) RemoveMember(group, entity ID, stamp Stamp) {
	if e, ok := s.Entity(entity); ok {
		e.groups = packIDs(s.groups.keysWhere(e.groups, func(g *Group) bool { return g.ID != group }))
		e.epoch = stamp.Epoch
		s.put(&e)
	}
}

// KeepBareGroup adds a group of the present state that s lacks, with its members and subgroups. It
// has a generated name and neither policies nor metadata, so it grants nothing. It keeps its alias if
// that is free and hasMount accepts its mount.
func (s *Store) KeepBareGroup(present *Store, id ID, hasMount func(accessor string) bool, stamp Stamp) {
	from := present.Group(id)
	if from == nil {
		return
	}
	g, err := s.groupForWrite(id, true, homePrefix(namespace.Of(from.Name).Prefix()), stamp)
	if err != nil {
		return
	}
	if a := from.Alias; a != nil && hasMount(a.Mount) && s.GroupByAlias(a.Mount, a.Name) == nil &&
		s.GroupByAliasID(a.ID) == nil && s.groups.byKey[a.Key] == nil {
		g.External, g.Alias = true, a
	}
	g.Epoch = stamp.Epoch
	s.groups.put(g)
	var members []ID
	for _, member := range present.Members(from) {
		e, _ := present.Entity(member)
		s.KeepAccounts(e, stamp)
		if kept, at := s.findID(member); at != 0 && (g.Alias == nil || kept.hasAliasOn(g.Alias.Mount)) {
			members = append(members, kept.ID)
		}
	}
	s.setMembers(g, slices.Collect(packIDs(members).All), stamp)
	var subgroups []ID
	for _, sub := range present.Subgroups(from) {
		if s.KeepBareGroup(present, sub, hasMount, stamp); s.checkSubgroups(g, &[]ID{sub}, stamp.Bounds()) == nil {
			subgroups = append(subgroups, sub)
		}
	}
	s.setSubgroups(g, subgroups, stamp)
}

func (e *Entity) hasAliasOn(mount string) bool {
	_, ok := e.Aliases.On(mount)
	return ok
}
