package incident

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
)

// A source names entities and paths, and administrators can give a user another entity and a mount another
// path. The incidents follow those changes, so that none of them frees a source.

// keepAccounts implements Hooks.BeforeCommand. It notes the accounts of each source before one can leave its entity.
func keepAccounts(m *core.Machine, c core.Command) {
	switch core.Innermost(c).(type) {
	case *entity.DeleteEntities, *entity.PruneEntities, *entity.MergeEntities, *entity.PutEntityAlias,
		*entity.DeleteEntityAlias, *core.DisableMount:
		Of(m).follow(m, func(in *Incident) { in.Accounts = in.withPresentAccounts(m) })
	}
}

// withPresentAccounts returns the accounts of the incident, those that its source has now, and further ones.
func (in *Incident) withPresentAccounts(m *core.Machine, further ...FormerAccount) []identity.Account {
	if !m.Meta.Supports(core.WholeIncidentVersion) {
		return nil
	}
	s, accounts := &in.Source, slices.Clip(in.Accounts)
	most, listed := core.Bound(&m.Meta, earlierAccounts, maxAccounts), map[identity.Account]bool{}
	for _, a := range accounts {
		listed[a] = true
	}
	add := func(accessor, name string) {
		for _, a := range m.AccountsOf(accessor, name) {
			if len(accounts) < most && !listed[a] {
				listed[a] = true
				accounts = append(accounts, a)
			}
		}
	}
	if len(s.Owners) > 0 { // the others were merged into the first one, or are deleted
		for a := range aliasesOf(m, s.Owners[0]).All {
			add(a.Mount, a.Name)
		}
	}
	for _, l := range s.Logins {
		if a, ok := aliasesOf(m, l.Owner).On(m.Mounts.MountByUUID(l.Mount).Accessor); ok && l.Until == 0 {
			add(a.Mount, a.Name)
		}
	}
	if path, name, ok := token.SplitUserPath(s.Path); ok && s.CoversUse {
		if mt, enabled := m.Mounts.Get(path); enabled {
			add(mt.Accessor, name)
		}
	}
	for _, a := range further {
		add(a.Accessor, a.Name)
	}
	return accounts
}

// aliasesOf returns nothing for an entity that was merged into another, whose own accounts are not the source's.
func aliasesOf(m *core.Machine, owner string) identity.Aliases {
	id, _ := identity.ParseID(owner)
	e, _ := m.Identities().Entity(id)
	return e.Aliases
}

// followMove implements Hooks.MountLeft.
func followMove(m *core.Machine, mt mount.Mount, to string) {
	if to == "" {
		return
	}
	from, to := strings.TrimSuffix(mt.Path, "/"), strings.TrimSuffix(to, "/")
	Of(m).follow(m, func(in *Incident) {
		s := &in.Source
		for _, earlier := range append([]token.Move{{Path: cmp.Or(s.Method, s.Path)}}, s.Moves...) {
			if next, moves := movedPath(earlier.Path, from, to); moves && earlier.Until == 0 && !hasPath(s, next) {
				s.Moves = append(slices.Clone(s.Moves[max(0, len(s.Moves)+1-MaxMoves):]), token.Move{Path: next, At: m.Meta.At})
				in.Revision++
			}
		}
	})
}

// movedPath returns what takes the place of a path, or of a part of it, when a mount moves.
func movedPath(path, from, to string) (next string, moves bool) {
	if core.IsAtOrBelow(path, from) {
		return to + path[len(from):], true
	}
	return to, path != "" && core.IsAtOrBelow(from, path)
}

func hasPath(s *token.Source, path string) bool {
	return core.IsAtOrBelow(path, cmp.Or(s.Method, s.Path)) ||
		slices.ContainsFunc(s.Moves, func(m token.Move) bool { return m.Until == 0 && core.IsAtOrBelow(path, m.Path) })
}

// follow changes a copy of each incident that is not closed. A released one can be contained again.
func (t *Incidents) follow(m *core.Machine, change func(*Incident)) {
	if len(*t) == 0 || !m.Meta.Supports(core.WholeIncidentVersion) {
		return
	}
	next := slices.Clone(*t)
	for i, in := range next {
		if in.EndedAt == 0 || in.ReleasedAt == 0 {
			next[i] = new(*in)
			change(next[i])
		}
	}
	t.replace(m, next)
}
