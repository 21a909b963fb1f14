package identity

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/ordered"
)

// Check verifies the invariants. epoch is the present authorisation epoch.
func (s *Store) Check(epoch uint64) error {
	return cmp.Or(s.checkEntities(epoch), s.groups.check(epoch))
}

// CheckIndexes verifies that a bounded number of entities are in the indexes, which no snapshot contains.
// The first step starts at 0, and each returns the start of the next, or 0 after the last. The store may
// change between steps.
func (s *Store) CheckIndexes(from int) (next int, err error) {
	const checkedKeys = 1024
	var hashes []uint64
	at := slot(max(from, 1))
	for work := 0; at <= s.records.last; at++ {
		if work >= checkedKeys {
			return int(at), nil
		}
		work++
		if s.records.at(at).encoded == "" {
			continue
		}
		e := s.records.at(at).entity()
		hashes = s.appendHashes(hashes[:0], &e)
		work += len(hashes)
		if err := s.checkIndexed(at, &e, hashes); err != nil {
			return 0, err
		}
	}
	return 0, nil
}

// checkIndexed verifies that the indexes lead to the entity e, which has these hashes.
func (s *Store) checkIndexed(at slot, e *Entity, hashes []uint64) error {
	for _, hash := range hashes {
		if s.index.find(hash, func(i slot) bool { return i == at }) != at {
			return fmt.Errorf("the index lacks a key of entity %s", e.ID)
		}
	}
	if len(e.Aliases) > longAliases && !slices.Equal(s.aliasOffsets[at], offsetsOf(e.Aliases, 0)) {
		return fmt.Errorf("the offsets of the aliases of entity %s are wrong", e.ID)
	}
	for key := range e.groups.All {
		if _, listed := s.groups.members[key][at]; !listed {
			return fmt.Errorf("entity %s and the group with the key %s disagree about its membership", e.ID, key)
		}
	}
	return nil
}

func (s *Store) checkEntities(epoch uint64) error {
	var hashes []uint64
	entities, keys, bytes, memberships := 0, 0, 0, 0
	for at := range s.records.all {
		e := s.records.at(at).entity()
		hashes = s.appendHashes(hashes[:0], &e)
		entities, keys, bytes = entities+1, keys+len(hashes), bytes+entityFootprint(s.records.at(at), len(hashes), &e)
		if err := s.checkIndexed(at, &e, hashes); err != nil {
			return err
		}
		for range e.groups.All {
			memberships++
		}
		if max(e.epoch, e.loginEpoch) > epoch || s.isRetired(e.ID) {
			return fmt.Errorf("entity %s is retired, or has changed after epoch %d", e.ID, epoch)
		}
		if err := s.checkUnique(&e); err != nil {
			return err
		}
	}
	for _, members := range s.groups.members { // order: a sum
		memberships -= len(members)
	}
	if entities != s.Len() || keys != s.index.count || bytes != s.entityBytes || memberships != 0 {
		return fmt.Errorf("%d entities with %d keys and %d bytes, counted %d, %d and %d; %d unlisted memberships",
			entities, keys, bytes, s.Len(), s.index.count, s.entityBytes, memberships)
	}
	return nil
}

// checkUnique verifies that the name and the aliases of an entity lead to it.
func (s *Store) checkUnique(e *Entity) error {
	if found, _ := s.EntityByName(e.Name); found.ID != e.ID {
		return fmt.Errorf("entities %s and %s have the same name", e.ID, found.ID)
	}
	for a := range e.Aliases.All {
		if found, _ := s.EntityByAlias(a.Mount, a.Name); found.ID != e.ID {
			return fmt.Errorf("alias %s of entity %s leads to entity %s", a.ID, e.ID, found.ID)
		}
	}
	return nil
}

func (t *groupTable) check(epoch uint64) error {
	aliases := 0
	for _, g := range ordered.All(t.sorted) {
		switch {
		case t.byID[g.ID] != g || t.byKey[g.key()] != g || t.byName[fold(g.Name)] != g:
			return fmt.Errorf("group %s cannot be found by its ID, key or name", g.ID)
		case g.Epoch > epoch || !slices.IsSortedFunc(g.Parents, ID.Compare):
			return fmt.Errorf("group %s has unsorted parents, or has changed after epoch %d", g.ID, epoch)
		case slices.ContainsFunc(g.Parents, func(id ID) bool { return t.byID[id] == nil || t.byID[id].External }):
			return fmt.Errorf("group %s has a missing or external parent", g.ID)
		}
		if a := g.Alias; a != nil {
			if aliases++; !g.External || t.byAliasID[a.ID] != g || t.byAlias[mountedName{a.Mount, fold(a.Name)}] != g {
				return fmt.Errorf("group %s is internal, or cannot be found by its alias", g.ID)
			}
		}
	}
	if n := ordered.Len(t.sorted); len(t.byID) != n || len(t.byKey) != n || len(t.byName) != n ||
		len(t.byAliasID) != aliases || len(t.byAlias) != aliases {
		return fmt.Errorf("the indexes have more entries than the %d groups with %d aliases", n, aliases)
	}
	return t.checkCycles()
}

// checkCycles visits each group after all its parents. A group in a cycle is never visited.
func (t *groupTable) checkCycles() error {
	var visited []ID
	for _, g := range ordered.All(t.sorted) {
		if len(g.Parents) == 0 {
			visited = append(visited, g.ID)
		}
	}
	visitedParents := map[ID]int{}
	for i := 0; i < len(visited); i++ {
		for sub := range t.subgroups[visited[i]] { // order: only the count matters
			if visitedParents[sub]++; visitedParents[sub] == len(t.byID[sub].Parents) {
				visited = append(visited, sub)
			}
		}
	}
	if len(visited) != ordered.Len(t.sorted) {
		return fmt.Errorf("%d groups are in or below a cycle", ordered.Len(t.sorted)-len(visited))
	}
	return nil
}
