package identity

import (
	"cmp"
	"iter"
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// Idle reports whether a login has created e, and no login has used it since before.
func (e *Entity) Idle(before token.Instant) bool {
	return e.Implicit && !e.Disabled && max(e.Created, e.LastLogin) < before
}

// IdleEntities returns the Idle entities that own no token, in the order of their last logins. If
// mount is set, they have an alias at the mount with that accessor. logins are those of the tokens.
func (f *Frozen) IdleEntities(before token.Instant, mount string, logins iter.Seq[token.Login]) []ID {
	lastLogins := map[ID]token.Instant{}
	for e := range f.Entities {
		if !e.Idle(before) {
			continue
		}
		if _, ok := e.Aliases.On(mount); ok || mount == "" {
			lastLogins[e.ID] = e.LastLogin
		}
	}
	if len(lastLogins) == 0 {
		return nil
	}
	for login := range logins {
		for entity := range login.Entities {
			id, _ := ParseID(entity)
			delete(lastLogins, id)
		}
	}
	return sortedByTime(lastLogins)
}

func sortedByTime(times map[ID]token.Instant) []ID {
	type entry struct {
		id ID
		at token.Instant
	}
	entries := make([]entry, 0, len(times))
	for id, at := range times { // order: sorted below
		entries = append(entries, entry{id, at})
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Or(cmp.Compare(a.at, b.at), a.id.Compare(b.id)) })
	ids := make([]ID, len(entries))
	for i, e := range entries {
		ids[i] = e.id
	}
	return ids
}
