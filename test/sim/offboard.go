package sim

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
)

// offboardCommand offboards an entity, or the derived ID of a user from before the upgrade.
func (g *generator) offboardCommand() fsm.Command {
	c := &fsm.Offboard{Caller: g.caller(), Entity: g.entityID(), Disable: g.r.IntN(3) == 0}
	if g.r.IntN(5) == 0 {
		c.Entity = oneOf(g, derivedIDs)
	}
	return c
}

// offboard revokes the tokens that have the entity themselves or through a creator.
func (m *model) offboard(c *fsm.Offboard) fsm.Code {
	s := &m.identities
	e := s.entity(c.Entity)
	merged := e == nil && s.entities[c.Entity] != nil && !s.entities[c.Entity].deleted
	if m.stage != raised || merged || e == nil && c.Disable {
		return fsm.Invalid
	}
	isOwner := func(id string) bool { return id == c.Entity.String() || e != nil && s.entityOf(id) == e }
	isOwned := func(n *modelToken) bool {
		return slices.ContainsFunc(strings.Fields(n.rec.Login.Entity+" "+n.rec.Login.Creators), isOwner)
	}
	owned := slices.DeleteFunc(slices.Clone(m.all), func(n *modelToken) bool { return !n.alive(m.at) || !isOwned(n) })
	m.forgetSelected(isOwned)
	for _, n := range owned {
		n.revoked = true
	}
	if c.Disable && !e.disabled {
		return m.applyIdentity(&fsm.PutEntity{Change: identity.EntityChange{ID: c.Entity, Disabled: new(true)}})
	}
	return 0
}
