package identity

import (
	"hash/maphash"
	"slices"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Store holds all entities and groups. NewStore makes an empty one.
type Store struct {
	records recordTable
	index   index
	// aliasOffsets has an entry for each entity with a long list of aliases.
	aliasOffsets map[slot]aliasOffsets
	// seed is random, like that of a Go map, so that nobody can choose names that collide. It affects
	// only positions in the index, which are not observable.
	seed        maphash.Seed
	entityBytes int // see Footprint
	scratch     []byte

	groups      groupTable
	byNamespace namespaceIndex

	deriving ordered.Tree[struct{}] // the accessors of the mounts whose users have derived IDs
	retired  ordered.Tree[struct{}] // the derived IDs of deleted entities
}

// NewStore returns an empty Store.
func NewStore() *Store {
	return &Store{seed: maphash.MakeSeed(), groups: newGroupTable(), aliasOffsets: map[slot]aliasOffsets{}}
}

// Stamp is the time of a write, and the authorisation epoch that begins with it.
type Stamp struct {
	At    token.Instant
	Epoch uint64
	// Earlier subjects the write to EarlierBounds instead of PresentBounds.
	Earlier bool
}

// Bounds returns the bounds of the write.
func (s Stamp) Bounds() Bounds {
	if s.Earlier {
		return EarlierBounds()
	}
	return PresentBounds()
}

// Len returns the number of entities.
func (s *Store) Len() int { return s.records.len() }

func (s *Store) hashID(id ID) uint64         { return maphash.Bytes(s.seed, id[:]) }
func (s *Store) hashName(name string) uint64 { return maphash.String(s.seed, fold(name)) }

func (s *Store) hashAlias(mount, name string) uint64 {
	return maphash.Comparable(s.seed, [2]string{mount, aliasKey(mount, name)})
}

// appendHashes appends the hashes of all keys of an entity.
func (s *Store) appendHashes(hashes []uint64, e *Entity) []uint64 {
	hashes = slices.Grow(hashes, 2+e.Merged.Len())
	hashes = append(hashes, s.hashID(e.ID), s.hashName(e.Name))
	for id := range e.Merged.All {
		hashes = append(hashes, s.hashID(id))
	}
	for a := range e.Aliases.All {
		hashes = append(hashes, s.hashID(a.ID), s.hashAlias(a.Mount, a.Name))
	}
	return hashes
}

// findID returns the entity that has id, or into which id was merged. The slot is 0 if there is none.
func (s *Store) findID(id ID) (e Entity, at slot) {
	at = s.index.find(s.hashID(id), func(i slot) bool {
		e = s.records.at(i).entity()
		return e.ID == id || e.Merged.Has(id)
	})
	if at == 0 {
		return Entity{}, 0
	}
	return e, at
}

// findKey returns the entity with a key of that hash which match accepts.
func (s *Store) findKey(hash uint64, match func(slot, Entity) bool) (Entity, bool) {
	var e Entity
	if s.index.find(hash, func(i slot) bool { e = s.records.at(i).entity(); return match(i, e) }) == 0 {
		return Entity{}, false
	}
	return e, true
}

// Entity returns the entity with that ID.
func (s *Store) Entity(id ID) (Entity, bool) {
	if e, at := s.findID(id); at != 0 && e.ID == id {
		return e, true
	}
	return Entity{}, false
}

// OfToken returns the entity that a token with that entity ID belongs to, also after a merge.
func (s *Store) OfToken(entityID string) (Entity, bool) {
	id, ok := ParseID(entityID)
	if !ok {
		return Entity{}, false
	}
	e, at := s.findID(id)
	return e, at != 0
}

// EntityByName returns the entity with that name, in any case.
func (s *Store) EntityByName(name string) (Entity, bool) {
	name = fold(name)
	return s.findKey(s.hashName(name), func(_ slot, e Entity) bool { return fold(e.Name) == name })
}

// EntityByAlias returns the entity that has that name at the mount with that accessor.
func (s *Store) EntityByAlias(mount, name string) (Entity, bool) {
	name = aliasKey(mount, name)
	return s.findKey(s.hashAlias(mount, name), func(at slot, e Entity) bool {
		a, ok := s.aliasOn(at, e.Aliases, mount)
		return ok && aliasKey(mount, a.Name) == name
	})
}

// EntityByAliasID returns the entity that has the alias with that ID.
func (s *Store) EntityByAliasID(id ID) (Entity, bool) {
	return s.findKey(s.hashID(id), func(_ slot, e Entity) bool {
		_, ok := e.Aliases.WithID(id)
		return ok
	})
}

// NewEntityName returns a free name for a new entity.
func (s *Store) NewEntityName(id ID) string { return s.NewEntityNameAt("", id) }

// NewEntityNameAt is NewEntityName for the namespace whose keys start with prefix.
func (s *Store) NewEntityNameAt(prefix string, id ID) string {
	return generatedName(prefix+"entity_", id, func(name string) bool {
		_, taken := s.EntityByName(name)
		return taken
	})
}

// put adds an entity, or replaces the one with its ID.
func (s *Store) put(e *Entity) {
	old, at := s.findID(e.ID)
	if at == 0 {
		at = s.records.allocate()
		s.byNamespace.add(e.Name, e.ID)
		var buffer [8]uint64
		s.reindex(at, nil, s.appendHashes(buffer[:0], e))
		s.setAliasOffsets(at, e.Aliases)
	} else {
		s.countEntity(old.Name, entityFootprint(s.records.at(at), s.countKeys(at, &old), &old), -1)
		s.replaceKeys(at, old, *e)
	}
	s.groups.moveMember(at, old.groups, e.groups)
	s.scratch = e.encode(s.scratch[:0])
	s.records.set(at, record{string(s.scratch), e.LastLogin})
	s.countEntity(e.Name, entityFootprint(s.records.at(at), s.countKeys(at, e), e), 1)
}

// replaceKeys updates the index and the offsets of a slot. It hashes only the changed parts of the lists.
func (s *Store) replaceKeys(at slot, before, after Entity) {
	aliases := after.Aliases
	var start int
	before.Merged, after.Merged = changedIDs(before.Merged, after.Merged)
	start, before.Aliases, after.Aliases = changedAliases(before.Aliases, aliases, s.aliasOffsets[at])
	var buffers [2][8]uint64
	s.reindex(at, s.appendHashes(buffers[0][:0], &before), s.appendHashes(buffers[1][:0], &after))
	if offsets, ok := s.aliasOffsets[at]; ok && len(aliases) > longAliases {
		s.aliasOffsets[at] = offsets.replace(start, before.Aliases, after.Aliases)
	} else {
		s.setAliasOffsets(at, aliases)
	}
}

// countKeys returns the number of hashes that appendHashes has for the entity that a slot holds.
func (s *Store) countKeys(at slot, e *Entity) int {
	return 2 + e.Merged.Len() + 2*s.countAliases(at, e.Aliases)
}

// remove takes a stored entity out of the table and the indexes.
func (s *Store) remove(id ID) {
	e, at := s.findID(id)
	hashes := s.appendHashes(nil, &e)
	s.countEntity(e.Name, entityFootprint(s.records.at(at), len(hashes), &e), -1)
	s.reindex(at, hashes, nil)
	s.setAliasOffsets(at, "")
	s.groups.moveMember(at, e.groups, "")
	s.records.release(at)
	s.byNamespace.remove(e.Name, id)
}

// countEntity adds the bytes of an entity if sign is 1, and subtracts them if it is -1.
func (s *Store) countEntity(name string, bytes, sign int) {
	s.entityBytes += sign * bytes
	s.byNamespace.charge(name, bytes, sign)
}

// reindex replaces the entries of a slot. It leaves those alone with which both lists start or end.
func (s *Store) reindex(at slot, before, after []uint64) {
	for len(before) > 0 && len(after) > 0 && before[0] == after[0] {
		before, after = before[1:], after[1:]
	}
	for len(before) > 0 && len(after) > 0 && before[len(before)-1] == after[len(after)-1] {
		before, after = before[:len(before)-1], after[:len(after)-1]
	}
	for _, hash := range before {
		s.index.remove(hash, at)
	}
	for _, hash := range after {
		s.index.add(hash, at)
	}
}

// Estimated memory of a slot, an entry of the index, and an entry in the members of a group.
const (
	slotBytes   = 24
	keyBytes    = 20
	memberBytes = 20
)

func entityFootprint(r *record, keys int, e *Entity) int {
	return slotBytes + footprint.Text(len(r.encoded)) + keys*keyBytes + e.groups.Len()*memberBytes
}

// Footprint returns the estimated memory of the entities and of the groups.
func (s *Store) Footprint() (entities, groups int) {
	return s.entityBytes + s.byNamespace.footprint() + (ordered.Len(s.retired)+ordered.Len(s.deriving))*footprint.TreeEntry,
		ordered.Weight(s.groups.sorted) + s.groups.byNamespace.footprint()
}

// AllIDs returns the IDs that stand for the same entity as that of a token, the current one first.
func (s *Store) AllIDs(entityID string) []string {
	e, ok := s.OfToken(entityID)
	if !ok {
		return []string{entityID}
	}
	return append([]string{e.ID.String()}, e.Merged.Strings()...)
}
