package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
)

// entityOf returns the entity that a token names by its ID, or nil if it has never been stored.
func (s *identityModel) entityOf(name string) *modelEntity {
	id, _ := identity.ParseID(name)
	return s.entities[id]
}

func (s *identityModel) refuses(name string) bool {
	e := s.entityOf(name)
	return e != nil && (e.disabled || e.deleted)
}

func entitiesOf(l token.Login) []string { return strings.Fields(l.Entity + " " + l.Creators) }

// bindToCreator makes a new token count for the entities of its caller, or record them if sudo or a
// role detaches it.
func bindToCreator(c *fsm.CreateToken, caller token.Login) {
	l, entities := &c.Token.Login, strings.Join(entitiesOf(caller), " ")
	if l.Issuers = caller.Issuers; c.Token.Orphan() && entities != "" {
		if c.Elevated || c.Token.Role != "" {
			issuers := strings.Fields(caller.Issuers)
			for _, id := range entitiesOf(caller) {
				if !slices.Contains(issuers, id) {
					issuers = append(issuers, id)
				}
			}
			for len(issuers) > token.MaxEntities {
				issuers = slices.Delete(issuers, 1, 2)
			}
			l.Issuers = strings.Join(issuers, " ")
		} else {
			l.Creators = entities
		}
	}
	l.Bound = l.Entity == "" && l.Creators != ""
}

// refusesToken reports whether an entity of n or of an ancestor is disabled or deleted. An orphan
// keeps the entities of its former ancestors.
func (s *identityModel) refusesToken(n *modelToken) bool {
	for ; n != nil; n = n.parent {
		if slices.ContainsFunc(entitiesOf(n.rec.Login), s.refuses) {
			return true
		}
	}
	return false
}

// entityChanged reports whether the entity of a caller, one of its policies or an MFA enforcement has
// changed since epoch.
func (m *model) entityChanged(caller *modelToken, epoch uint64) bool {
	e := m.identities.entityOf(caller.rec.Login.Entity)
	if e == nil {
		return false
	}
	id, _ := identity.ParseID(caller.rec.Login.Entity)
	_, policies := m.identities.grantsOf(e)
	return m.identities.changed[id] > epoch || m.config.anyChanged(policies, epoch) ||
		!e.deleted && m.config.changed[enforcementsChanged] > epoch
}

// inheritEntities gives each token the entity of its tree, as the upgrade does.
func (m *model) inheritEntities() {
	for _, n := range m.all { // parents come first
		if n.parent != nil {
			n.rec.Login.Entity = n.parent.rec.Login.Entity
		}
	}
}

// createWithEntity creates a token that has the entity of its parent, or the one that it asks for.
func (m *model) createWithEntity(c *fsm.CreateToken, caller *modelToken) (fsm.Code, *token.Record) {
	var parent token.Login
	if m.stage == raised && caller != nil && !c.Token.Orphan() {
		parent = caller.rec.Login
	}
	create, asked := *c, c.Token.Login.Entity
	create.Token.Login = token.Login{Entity: parent.Entity, Creators: parent.Creators}
	if asked != "" && asked != parent.Entity {
		creators := slices.DeleteFunc(strings.Fields(parent.Entity+" "+parent.Creators), func(id string) bool {
			return id == asked
		})
		switch {
		case m.stage != raised || c.Token.Role == "" || len(creators) >= token.MaxEntities:
			return fsm.Invalid, nil
		case m.identities.refuses(asked):
			return fsm.Forbidden, nil
		}
		create.Token.Login = token.Login{Entity: asked, Creators: strings.Join(creators, " ")}
	}
	if !m.limitNew(&create, caller) {
		return fsm.Invalid, nil
	}
	if m.stage == raised && caller != nil {
		bindToCreator(&create, caller.rec.Login)
	}
	m.inheritProof(&create.Token, caller)
	return m.create(&create, caller)
}

// afterLogin returns the entity of a claim, which is new if its alias does not exist, and the
// policies that it has after the login.
func (s *identityModel) afterLogin(c *identity.Claim) (e *modelEntity, policies []string) {
	e = &modelEntity{id: c.Entity}
	if a := s.aliasNamed(c.Mount, c.Name); a != nil {
		e = a.entity
	}
	_, policies = s.grants(e, func(g *modelGroup) bool { return s.memberAfter(c, e, g) })
	return e, policies
}

// claimOutdated reports whether a login would have another outcome than its proposer expects.
func (m *model) claimOutdated(c *identity.Claim) bool {
	s := &m.identities
	e, policies := s.afterLogin(c)
	if m.stage != raised || e.disabled {
		return false // the login is refused
	}
	cannotCreate := s.aliasNamed(c.Mount, c.Name) == nil && (c.NewAlias.IsZero() || s.entities[c.Entity] != nil)
	return cannotCreate || e.id != c.Entity || !slices.Equal(policies, c.Policies)
}

func (m *model) entityLogin(c *fsm.EntityLogin) (fsm.Code, *token.Record) {
	s := &m.identities
	e, _ := s.afterLogin(&c.Claim)
	switch {
	case m.stage != raised:
		return fsm.Invalid, nil
	case e.disabled:
		return fsm.Forbidden, nil
	}
	code, rec := m.transact(&c.Transact)
	if code != 0 {
		return code, nil
	}
	if s.entities[e.id] == nil {
		s.entities[e.id], s.aliases[c.Claim.NewAlias] = e, &modelAlias{c.Claim.Mount, c.Claim.Name, e}
	}
	s.recordGroups(&c.Claim, e)
	s.loggedIn = true
	return 0, rec
}

// endLogin takes over the epoch of the machine after an entry that ends with a login. Any login may
// begin a new epoch, and one that changes an existing entity must.
func (m *model) endLogin(epoch uint64) error {
	before := m.config.epoch
	if m.identities.loggedIn {
		m.config.epoch, m.identities.loggedIn = min(max(epoch, before), before+1), false
		if m.identities.noteChanges(m.config.epoch) && epoch == before {
			return fmt.Errorf("a login has changed an entity within epoch %d", epoch)
		}
	}
	if epoch != m.config.epoch {
		return fmt.Errorf("epoch %d, want %d", epoch, m.config.epoch)
	}
	return nil
}

// compareRefusals checks which live tokens the machine refuses for their entities.
func (m *model) compareRefusals(machine *fsm.Machine) error {
	for h, n := range m.tokens {
		if !n.alive(m.at) {
			continue
		}
		if got, want := machine.Tokens().Status(h, m.at).Entity != identity.Active,
			m.identities.refusesToken(n); got != want {
			return fmt.Errorf("token %s is refused for its entity: %v, want %v", h, got, want)
		}
	}
	return nil
}
