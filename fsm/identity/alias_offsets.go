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

// setAliasOffsets follows each write of a slot.
func (s *Store) setAliasOffsets(at slot, as Aliases) {
	if len(as) <= longAliases {
		delete(s.aliasOffsets, at)
		return
	}
	offsets := s.aliasOffsets[at][:0]
	var a Alias
	for d := (decoder{string(as)}); d.more(); d.alias(&a) {
		offsets = append(offsets, uint32(len(as)-len(d.rest)))
	}
	s.aliasOffsets[at] = offsets
}

// aliasOn is Aliases.On for the aliases that a slot holds.
func (s *Store) aliasOn(at slot, as Aliases, mount string) (Alias, bool) {
	if len(as) <= longAliases {
		return as.On(mount)
	}
	offsets := s.aliasOffsets[at]
	var a Alias
	i, found := slices.BinarySearchFunc(offsets, mount, func(offset uint32, mount string) int {
		new(decoder{string(as[offset:])}).alias(&a)
		return strings.Compare(a.Mount, mount)
	})
	if !found {
		return Alias{}, false
	}
	return as[offsets[i]:].On(mount)
}
