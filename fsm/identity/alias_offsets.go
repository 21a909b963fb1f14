package identity

import (
	"slices"
	"strings"
)

// aliasOffsets holds the position of each alias in the list of an entity, for a binary search. A caller
// that looks up each alias of an entity would otherwise read the list once for each.
type aliasOffsets []uint32

// longAliases is the size in bytes above which a list of aliases has offsets. keyBytes covers their memory.
const longAliases = 2048

// setAliasOffsets computes the offsets of a slot from its whole list.
func (s *Store) setAliasOffsets(at slot, as Aliases) {
	if len(as) <= longAliases {
		delete(s.aliasOffsets, at)
		return
	}
	s.aliasOffsets[at] = offsetsOf(as, 0)
}

// offsetsOf returns the offsets of the part of a list that begins at start.
func offsetsOf(part Aliases, start int) (offsets aliasOffsets) {
	var a Alias
	for d := (decoder{string(part)}); d.more(); d.alias(&a) {
		offsets = append(offsets, uint32(start+len(part)-len(d.rest)))
	}
	return offsets
}

// replace updates the offsets in place for a list in which added has replaced removed at start.
func (offsets aliasOffsets) replace(start int, removed, added Aliases) aliasOffsets {
	first, _ := slices.BinarySearch(offsets, uint32(start))
	end, _ := slices.BinarySearch(offsets, uint32(start+len(removed)))
	for i := end; i < len(offsets); i++ {
		offsets[i] = uint32(int(offsets[i]) + len(added) - len(removed))
	}
	return slices.Replace(offsets, first, end, offsetsOf(added, start)...)
}

// countAliases is Aliases.Len for the aliases that a slot holds.
func (s *Store) countAliases(at slot, as Aliases) int {
	if len(as) <= longAliases {
		return as.Len()
	}
	return len(s.aliasOffsets[at])
}

// seekAlias returns a position in the aliases that a slot holds, before which all sort before mount.
func (s *Store) seekAlias(at slot, as Aliases, mount string) int {
	if len(as) <= longAliases {
		return 0
	}
	offsets := s.aliasOffsets[at]
	var a Alias
	i, _ := slices.BinarySearchFunc(offsets, mount, func(offset uint32, mount string) int {
		new(decoder{string(as[offset:])}).alias(&a)
		return strings.Compare(a.Mount, mount)
	})
	if i == len(offsets) {
		return len(as)
	}
	return int(offsets[i])
}

// aliasOn is Aliases.On for the aliases that a slot holds.
func (s *Store) aliasOn(at slot, as Aliases, mount string) (Alias, bool) {
	return as[s.seekAlias(at, as, mount):].On(mount)
}
