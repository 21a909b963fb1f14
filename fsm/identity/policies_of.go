package identity

import "slices"

// PoliciesOf returns the sorted policies that any of some entities has, itself or through groups. The set
// may name an entity by the ID of one that was merged into it.
func (f *Frozen) PoliciesOf(entities map[ID]bool) (policies []string) {
	keys := map[ID]bool{}
	for e := range f.Entities {
		selected := entities[e.ID]
		for id := range e.Merged.All {
			selected = selected || entities[id]
		}
		if selected {
			policies = append(policies, e.Policies.List()...)
			for key := range e.groups.All {
				keys[key] = true
			}
		}
	}
	var pending []ID
	for g := range f.Groups {
		if keys[g.key()] {
			pending = append(pending, g.ID)
		}
	}
	for seen := map[ID]bool{}; len(pending) > 0; pending = pending[1:] {
		if g := f.Group(pending[0]); !seen[g.ID] {
			seen[g.ID], pending, policies = true, append(pending, g.Parents...), append(policies, g.Policies...)
		}
	}
	slices.Sort(policies)
	return slices.Compact(policies)
}
