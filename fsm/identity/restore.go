package identity

import "slices"

// KeepDisabled disables the entities of a restored snapshot that are disabled in the present state,
// and returns their names. An entity that the snapshot lacks is added, without its groups: its user
// could otherwise log in as a new one.
func (s *Store) KeepDisabled(present *Store, stamp Stamp) (names []string) {
	var disabled []Entity
	for at := range present.records.all {
		if e := present.records.at(at).entity(); e.Disabled {
			disabled = append(disabled, e)
		}
	}
	slices.SortFunc(disabled, func(a, b Entity) int { return a.ID.Compare(b.ID) })
	for _, e := range disabled {
		for id := range e.Merged.with(e.ID).All {
			if restored, at := s.findID(id); at != 0 && !restored.Disabled {
				restored.Disabled = true
				s.write(&restored, stamp)
				names = append(names, restored.Name)
			}
		}
		if !s.Used(e.ID) {
			names = append(names, s.addDisabled(e, stamp))
		}
	}
	return names
}

// addDisabled adds an entity without the keys that others have, and returns its name.
func (s *Store) addDisabled(e Entity, stamp Stamp) string {
	if _, taken := s.EntityByName(e.Name); taken {
		e.Name = s.NewEntityName(e.ID)
	}
	e.Merged = packIDs(slices.DeleteFunc(slices.Collect(e.Merged.All), s.Used))
	e.Aliases = packAliases(slices.DeleteFunc(slices.Collect(e.Aliases.All), func(a Alias) bool {
		_, idTaken := s.EntityByAliasID(a.ID)
		_, nameTaken := s.EntityByAlias(a.Mount, a.Name)
		return idTaken || nameTaken
	}))
	e.groups, e.loginEpoch = "", 0
	s.write(&e, stamp)
	return e.Name
}

// KeepRetired retires the derived IDs that are retired in the present state, unless the restored
// snapshot has their entities.
func (s *Store) KeepRetired(present *Store) {
	for key := range present.retired.All {
		if id := ID([]byte(key)); !s.Used(id) {
			s.retire(id)
		}
	}
}

// SameRights reports whether two versions of an entity grant the same, in the same state of the
// groups.
func (e *Entity) SameRights(other *Entity) bool {
	return e.Name == other.Name && e.Disabled == other.Disabled && e.Policies == other.Policies && e.Metadata == other.Metadata &&
		e.groups == other.groups && slices.EqualFunc(slices.Collect(e.Aliases.All), slices.Collect(other.Aliases.All), func(a, b Alias) bool {
		return a.Mount == b.Mount && a.Name == b.Name && a.Custom == b.Custom
	})
}
