package sim

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
)

// groupSources are the sources of the simulated logins. Most report all groups.
var groupSources = []string{"", "", identity.NoGroupSource, "/groups", "/roles"}

// groupReport says that the last login of an alias with a source has named the alias of a group.
type groupReport struct {
	alias      *modelAlias
	source     string
	groupAlias identity.ID
}

// memberAfter reports whether e is a direct member of g after a login.
func (s *identityModel) memberAfter(c *identity.Claim, e *modelEntity, g *modelGroup) bool {
	switch {
	case g.aliasMount != c.Mount || c.GroupSource == identity.NoGroupSource:
		return g.members[e]
	case slices.Contains(c.Groups, g.aliasName):
		return true
	}
	return c.GroupSource != "" && g.members[e] && slices.ContainsFunc(groupSources, func(source string) bool {
		return source != c.GroupSource && s.reports[groupReport{s.aliasNamed(c.Mount, c.Name), source, g.alias}]
	})
}

// recordGroups applies the groups of a login whose alias exists.
func (s *identityModel) recordGroups(c *identity.Claim, e *modelEntity) {
	a := s.aliasNamed(c.Mount, c.Name)
	for _, g := range s.groups {
		g.members[e] = s.memberAfter(c, e, g)
		for _, source := range groupSources {
			if source != identity.NoGroupSource && (c.GroupSource == "" || source == c.GroupSource) {
				named := c.GroupSource != "" && g.aliasMount == c.Mount && slices.Contains(c.Groups, g.aliasName)
				s.reports[groupReport{a, source, g.alias}] = named
			}
		}
	}
}

// inheritProof gives rec the proof of its creator if that is about the entity on which rec depends.
func (m *model) inheritProof(rec *token.Record, creator *modelToken) {
	var from token.Login
	if creator != nil {
		from = creator.rec.Login
	}
	switch {
	case m.stage != raised:
	case rec.Login.Entity != "" && rec.Login.Entity != from.Entity:
		rec.Login.Proof = token.EmptyProof
	case rec.Login.Entity != "" || rec.Limits.Unpack().Creator != "":
		rec.Login.Proof = from.Proof
	}
}
