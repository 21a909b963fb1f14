package identity

// Revived returns the IDs that stand for an active entity in f, and for none in the present state.
func (f *Frozen) Revived(present *Frozen) map[string]bool {
	active := make(map[ID]bool, present.Len())
	for e := range present.Entities {
		active[e.ID] = !e.Disabled
		for former := range e.Merged.All {
			active[former] = !e.Disabled
		}
	}
	revived := map[string]bool{}
	for e := range f.Entities {
		if e.Disabled || active[e.ID] {
			continue
		}
		for _, id := range append(e.Merged.Strings(), e.ID.String()) {
			revived[id] = true
		}
	}
	return revived
}

// ComparableGroups returns the groups without the fields that every write changes.
func (f *Frozen) ComparableGroups() (list []Group) {
	for stored := range f.Groups {
		g := *stored
		g.Updated, g.Version, g.Epoch = 0, 0, 0
		list = append(list, g)
	}
	return list
}

// Differences calls report for each entity that only one of the states has, or whose rights differ. It
// merges the two sorted lists, of which it holds only the other one in memory.
func (f *Frozen) Differences(other *Frozen, report func(name string, here, there bool)) {
	rest := make([]Entity, 0, other.Len())
	for e := range other.SortedEntities {
		rest = append(rest, e)
	}
	for e := range f.SortedEntities {
		for ; len(rest) > 0 && rest[0].ID.Compare(e.ID) < 0; rest = rest[1:] {
			report(rest[0].Name, false, true)
		}
		if len(rest) == 0 || rest[0].ID != e.ID {
			report(e.Name, true, false)
			continue
		}
		if !e.SameRights(&rest[0]) {
			report(e.Name, true, true)
		}
		rest = rest[1:]
	}
	for _, e := range rest {
		report(e.Name, false, true)
	}
}
