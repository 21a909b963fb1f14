package identity

// A group alias that returns with its former key has those members again that still list the key. A write
// of an entity drops the keys that stand for no group, so the other members must rejoin.

// Membership is the place of a user in an external group. The CBOR keys are on disk: never reuse one.
type Membership struct {
	Key    ID `cbor:"1,keyasint"` // see GroupAlias.Key
	Entity ID `cbor:"2,keyasint"`
	// Alias and Name are those of the entity's alias at the mount of the group.
	Alias ID     `cbor:"3,keyasint"`
	Name  string `cbor:"4,keyasint"`
}

// MembershipsAt returns the memberships in the groups of the mount with that accessor.
func (s *Store) MembershipsAt(mount string) (all []Membership) {
	for _, g := range s.GroupsOfMount(mount) {
		for _, id := range s.Members(g) {
			e, _ := s.Entity(id)
			a, _ := e.Aliases.On(mount)
			all = append(all, Membership{g.key(), id, a.ID, a.Name})
		}
	}
	return all
}

// CanReturn reports whether the group of a removed alias exists, and is linked to no other mount.
func (s *Store) CanReturn(a *GroupAliasChange) bool {
	g, holder := s.Group(a.Group), s.GroupByAliasID(a.ID)
	return g != nil && g.External && (g.Alias == nil || g.followsMount(a.Mount)) && (holder == nil || holder == g)
}

// Rejoin restores a membership, unless its group alias is gone or the entity has lost that account.
func (s *Store) Rejoin(m Membership, stamp Stamp) {
	e, _ := s.findID(m.Entity)
	if a, ok := e.Aliases.WithID(m.Alias); ok && a.Name == m.Name && !e.groups.Has(m.Key) {
		if g := s.groups.byKey[m.Key]; g != nil && g.followsMount(a.Mount) {
			e.groups, e.epoch = e.groups.with(m.Key), stamp.Epoch
			s.put(&e)
		}
	}
}
