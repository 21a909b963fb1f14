package identity

import "slices"

// GroupSet is a set of groups of one Frozen. The zero value is empty.
type GroupSet struct{ keys map[ID]bool }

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
	set := GroupSet{map[ID]bool{}}
	for pending := slices.Clone(tops); len(pending) > 0; pending = pending[1:] {
		if g := pending[0]; !set.keys[g.key()] {
			set.keys[g.key()], pending = true, append(pending, subgroups[g.ID]...)
		}
	}
	return set
}

// Includes reports whether the entity is a direct member of one of the groups.
func (s GroupSet) Includes(e *Entity) bool { return s.hasAny(e.groups) }

func (s GroupSet) hasAny(keys IDs) bool {
	for key := range keys.All {
		if s.keys[key] {
			return true
		}
	}
	return false
}
