package identity

import (
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

// NoGroupSource is the Claim.GroupSource of a login that has not asked for groups.
const NoGroupSource = "-"

const (
	// roleMetadata is the key under which a method with several sources names the role of a login.
	roleMetadata = "role"
	// earlierSource, followed by a role, stands for the unknown source of an earlier release's login.
	earlierSource = "role "
	// unbrokenReport is no source. It lists the memberships that are older than the first report, and
	// have not ended since. Only these grant to a token without a proof.
	unbrokenReport = "unbroken"
)

// afterReport returns the group keys of an entity, and the reports of its alias a, after a login. A
// login ends only the memberships that no other source of the mount has reported. Otherwise a user
// could shed a group's lock or deny by choosing a role that reads another claim.
func (s *Store) afterReport(keys IDs, a *Alias, c *Claim) (IDs, Pairs) {
	if c.GroupSource == "" {
		return s.withExternalGroups(keys, c.Mount, c.Groups), ""
	}
	reports, next := s.reportsWithEarlierLogin(keys, a), keys
	if c.GroupSource != NoGroupSource {
		next = s.replaceReport(keys, reports, c)
	}
	unbroken := s.groups.keysWhere(next, func(g *Group) bool {
		return g.followsMount(c.Mount) && keys.Has(g.key()) && a.predatesReports(g)
	})
	if len(unbroken) > 0 {
		reports[unbrokenReport] = string(packIDs(unbroken))
	}
	return next, PackPairs(reports)
}

// predatesReports reports whether a present membership through the alias is an unbroken one.
func (a *Alias) predatesReports(g *Group) bool {
	unbroken, _ := a.reports.Get(unbrokenReport)
	return a.reports == "" || IDs(unbroken).Has(g.key())
}

// replaceReport stores the groups of c in reports, and returns the group keys of the entity after that.
func (s *Store) replaceReport(keys IDs, reports map[string]string, c *Claim) IDs {
	delete(reports, c.GroupSource)
	delete(reports, earlierSource+c.Metadata[roleMetadata])
	reported := s.withExternalGroups("", c.Mount, c.Groups)
	var others []IDs
	for _, source := range slices.Sorted(maps.Keys(reports)) {
		if strings.HasPrefix(source, earlierSource) { // a known source takes over the groups that it names
			reports[source] = string(packIDs(s.groups.keysWhere(IDs(reports[source]), func(g *Group) bool {
				return !reported.Has(g.key())
			})))
		}
		if others = append(others, IDs(reports[source])); reports[source] == "" {
			delete(reports, source)
		}
	}
	if reported != "" {
		reports[c.GroupSource] = string(reported)
	}
	kept := s.groups.keysWhere(keys, func(g *Group) bool {
		return !g.followsMount(c.Mount) ||
			slices.ContainsFunc(others, func(other IDs) bool { return other.Has(g.key()) })
	})
	return reported.with(kept...)
}

// reportsWithEarlierLogin returns the reports of an alias by source. The memberships without a report
// come from the last login of a release that recorded no sources. They count as a report of that
// login's role, which the next login through the same role replaces.
func (s *Store) reportsWithEarlierLogin(keys IDs, a *Alias) map[string]string {
	reports := map[string]string{}
	maps.Insert(reports, a.reports.All)
	delete(reports, unbrokenReport)
	if role, _ := a.Metadata.Get(roleMetadata); role != "" && len(reports) == 0 {
		if earlier := s.groups.keysWhere(keys,
			func(g *Group) bool { return g.followsMount(a.Mount) }); len(earlier) > 0 {
			reports[earlierSource+role] = string(packIDs(earlier))
		}
	}
	return reports
}

// WithholdUnreported takes from e the external groups of the mount of a login that the source of
// that login has not reported, or that a pinned login itself has not. It reports whether there were
// any, and does not change the store.
func (s *Store) WithholdUnreported(e *Entity, login *token.Proof) bool {
	if login.GroupSource == "" {
		return false
	}
	a, _ := e.Aliases.On(login.Mount)
	reported, _ := a.reports.Get(login.GroupSource)
	own := pinnedKeys(login.Groups)
	return s.withhold(e, func(g *Group) bool {
		return g.followsMount(login.Mount) && (!IDs(reported).Has(g.key()) || login.Pinned && !own.Has(g.key()))
	})
}

// WithholdGained takes from e the external groups that it has gained by a login with a source. That login
// may be another job's, which a token without a proof cannot tell. The method reports whether there were
// any, and does not change the store.
func (s *Store) WithholdGained(e *Entity) bool {
	return s.withhold(e, func(g *Group) bool {
		if g.Alias == nil {
			return false
		}
		a, _ := e.Aliases.On(g.Alias.Mount)
		return !a.predatesReports(g)
	})
}

// PinGroups returns the token.Proof.Groups of a login that reports the named groups at a mount.
func (s *Store) PinGroups(mount string, names []string) token.Texts {
	return token.PackTexts(s.withExternalGroups("", mount, names).Strings())
}

// pinnedKeys is the inverse of PinGroups, which has sorted the keys.
func pinnedKeys(groups token.Texts) IDs {
	if groups == "" {
		return ""
	}
	var keys strings.Builder
	keys.Grow(len(groups) / 2)
	for text := range groups.All {
		key, _ := ParseID(text)
		keys.Write(key[:])
	}
	return IDs(keys.String())
}

// AddPinned makes e a member of the groups of a pinned login that later logins have taken from it. It
// reports whether there were any, and does not change the store.
func (s *Store) AddPinned(e *Entity, groups token.Texts) bool {
	var lost []ID
	for text := range groups.All {
		if key, _ := ParseID(text); !e.groups.Has(key) && s.groups.byKey[key] != nil {
			lost = append(lost, key)
		}
	}
	if len(lost) > 0 {
		e.groups = e.groups.with(lost...)
	}
	return len(lost) > 0
}

// WithholdGuarded takes from e its memberships in the guarded groups and in their subgroups. It
// reports whether there were any, and does not change the store.
func (s *Store) WithholdGuarded(e *Entity, guarded func(ID) bool) bool {
	var buffer [searchedGroups]*Group
	if !slices.ContainsFunc(s.groups.appendAll(buffer[:0], e.groups), func(g *Group) bool { return guarded(g.ID) }) {
		return false
	}
	known := map[ID]bool{}
	var isBelowGuarded func(ID) bool
	isBelowGuarded = func(id ID) bool {
		if _, ok := known[id]; !ok {
			known[id] = guarded(id) || slices.ContainsFunc(s.Group(id).Parents, isBelowGuarded)
		}
		return known[id]
	}
	return s.withhold(e, func(g *Group) bool { return isBelowGuarded(g.ID) })
}

// withhold takes the direct groups that satisfy match from e. It allocates only if there are any.
func (s *Store) withhold(e *Entity, match func(*Group) bool) bool {
	for key := range e.groups.All {
		if g := s.groups.byKey[key]; g != nil && match(g) {
			e.groups = packIDs(s.groups.keysWhere(e.groups, func(g *Group) bool { return !match(g) }))
			return true
		}
	}
	return false
}
