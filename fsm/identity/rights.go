package identity

import "slices"

// Standing tells whether the tokens of an entity may be used.
type Standing uint8

// The standings of an entity.
const (
	Active   Standing = 0
	Disabled Standing = 1
	Deleted  Standing = 2
)

// Explain returns the sentence that tells a client why its token is refused.
func (s Standing) Explain() string {
	if s == Disabled {
		return "the entity of the token is disabled"
	}
	return "the entity of the token was deleted"
}

// Standing returns the standing of the entity that a token names. The package comment explains the
// entities that are not stored.
func (s *Store) Standing(entityID string) Standing {
	id, ok := ParseID(entityID)
	if !ok {
		return Active
	}
	switch e, at := s.findID(id); {
	case e.Disabled:
		return Disabled
	case at == 0 && (id.isRandom() || s.isRetired(id)):
		return Deleted
	}
	return Active
}

// Policies returns the policies of an entity and of all its groups, sorted and without duplicates.
func (s *Store) Policies(e *Entity) []string {
	all := s.AddPolicies(nil, e)
	slices.Sort(all)
	return slices.Compact(all)
}

// AddPolicies returns a new list with own and the policies of an entity and of all its groups, unsorted and with
// duplicates. It returns nil if the entity adds nothing.
func (s *Store) AddPolicies(own []string, e *Entity) []string {
	var nameBuffer [16]string
	added := nameBuffer[:0]
	for name := range e.Policies.All {
		added = append(added, name)
	}
	var groupBuffer [searchedGroups]*Group
	for _, g := range s.groups.appendAll(groupBuffer[:0], e.groups) {
		added = append(added, g.Policies...)
	}
	if len(added) == 0 {
		return nil
	}
	return slices.Concat(own, added)
}

// CountGroupPolicies returns how many names the groups of an entity add in AddPolicies.
func (s *Store) CountGroupPolicies(e *Entity) (n int) {
	var groupBuffer [searchedGroups]*Group
	for _, g := range s.groups.appendAll(groupBuffer[:0], e.groups) {
		n += len(g.Policies)
	}
	return n
}

// ChangedSince reports whether the entity or one of its groups has changed after an authorisation
// epoch. It ignores the metadata that logins write; see Entity.LoginMetadataChangedSince.
func (s *Store) ChangedSince(e *Entity, epoch uint64) bool {
	if e.epoch > epoch {
		return true
	}
	if s.groups.keyDropped > epoch && len(s.DirectGroups(e)) < e.groups.Len() {
		return true
	}
	return slices.ContainsFunc(s.Groups(e), func(g *Group) bool { return g.Epoch > epoch })
}

// LoginMetadataChangedSince reports whether a login has changed the metadata of an alias after an
// authorisation epoch. Programs that share an alias may do that with every login.
func (e *Entity) LoginMetadataChangedSince(epoch uint64) bool { return e.loginEpoch > epoch }
