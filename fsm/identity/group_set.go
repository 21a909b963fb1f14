package identity

import "slices"

// GroupSet is a set of groups of one Frozen. The zero value is empty.
type GroupSet struct{ byKey map[ID]*Group }

// WithSubgroups returns the set of some groups and their subgroups at any depth.
func (f *Frozen) WithSubgroups(tops ...*Group) GroupSet {
	if len(tops) == 0 {
		return GroupSet{}
	}
	subgroups := map[ID][]*Group{}
	for g := range f.Groups {
		for _, parent := range g.Parents {
			subgroups[parent] = append(subgroups[parent], g)
		}
	}
	set := GroupSet{map[ID]*Group{}}
	for pending := slices.Clone(tops); len(pending) > 0; pending = pending[1:] {
		if g := pending[0]; set.byKey[g.key()] == nil {
			set.byKey[g.key()], pending = g, append(pending, subgroups[g.ID]...)
		}
	}
	return set
}

// Includes reports whether the entity is a direct member of one of the groups.
func (s GroupSet) Includes(e *Entity) bool { return s.hasAny(e.groups, nil) }

// hasAny reports whether the set has one of the keys, apart from those that a non-nil except selects.
func (s GroupSet) hasAny(keys IDs, except func(*Group) bool) bool {
	for key := range keys.All {
		if g := s.byKey[key]; g != nil && (except == nil || !except(g)) {
			return true
		}
	}
	return false
}
