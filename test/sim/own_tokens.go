package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// modelHolderLock is a holder's lock on one token. It belongs to holder, or else to entity.
type modelHolderLock struct {
	token, holder *modelToken
	entity, name  string
	until         token.Instant
}

// ownCommand makes a command of a holder. Its caller is often an ancestor or a sibling of its target.
func (g *generator) ownCommand() fsm.Command {
	caller, entity := g.caller(), g.r.IntN(4) != 0
	var targets []token.Accessor
	for range 1 + g.r.IntN(3) {
		n := g.m.tokens[g.target()]
		if locks := g.m.holderLocks; len(locks) > 0 && g.r.IntN(3) == 0 {
			n = oneOf(g, locks).token
		}
		if n == nil {
			continue
		}
		if targets = append(targets, n.rec.Accessor); n.parent != nil && g.r.IntN(2) == 0 {
			caller.Token = n.parent.rec.Hash
		}
	}
	targets = append(targets, "unknown")
	// Two names and few locks keep a token below its bound of locks, which the model does not have.
	switch name, n := oneOf(g, []string{"x", "y"}), g.r.IntN(10); {
	case n < 2:
		return &fsm.RevokeOwn{Caller: caller, Entity: entity, Targets: targets}
	case n < 7 && !slices.ContainsFunc(targets, g.m.hasManyHolderLocks):
		return &fsm.LockOwn{
			Caller: caller, Entity: entity, Targets: targets, Name: name, Until: g.m.at.Add(g.seconds(-2, 30)),
		}
	case n < 8, n == 9 && g.m.hasLockOnDeadToken(name):
		return &fsm.UnlockOwn{Caller: caller, Entity: entity, Target: targets[0]}
	case n < 9:
		return &fsm.DeleteHolderLocks{Caller: caller, Target: targets[0]}
	default:
		return &fsm.UnlockOwn{Caller: caller, Entity: entity, Name: name}
	}
}

func (m *model) hasManyHolderLocks(a token.Accessor) bool {
	return len(slices.DeleteFunc(slices.Clone(m.holderLocks), func(l modelHolderLock) bool {
		return l.token.rec.Accessor != a
	})) > 1
}

// hasLockOnDeadToken reports whether UnlockOwn may find a lock that only ends when its token is reclaimed.
// The model does not know that moment.
func (m *model) hasLockOnDeadToken(name string) bool {
	return slices.ContainsFunc(m.holderLocks, func(l modelHolderLock) bool { return l.name == name && !l.token.alive(m.at) })
}

// modelHolder is a token that acts on its own tokens.
type modelHolder struct {
	m      *model
	token  *modelToken
	entity string // "" if it has only its tree
}

func (m *model) holderOf(n *modelToken, entity bool) modelHolder {
	h := modelHolder{m: m, token: n}
	if entity && n != nil && n.rec.Login.Mount != "" {
		h.entity = n.rec.Login.Entity
	}
	return h
}

func (h modelHolder) isEntity(id string) bool {
	if h.entity == "" || id == "" {
		return false
	}
	e := h.m.identities.entityOf(h.entity)
	return id == h.entity || e != nil && !e.deleted && h.m.identities.entityOf(id) == e
}

func (h modelHolder) holds(n *modelToken) bool {
	if n == nil || !n.alive(h.m.at) {
		return false
	}
	for above := n; above != nil; above = above.parent {
		if above == h.token {
			return true
		}
	}
	return slices.ContainsFunc(strings.Fields(n.rec.Login.Entity+" "+n.rec.Login.Creators), h.isEntity)
}

func (h modelHolder) targets(accessors ...token.Accessor) (found []*modelToken) {
	for _, a := range accessors {
		if n := h.m.accessors[a]; n != h.token && h.holds(n) && !slices.Contains(found, n) {
			found = append(found, n)
		}
	}
	return found
}

func (h modelHolder) hasLock(l modelHolderLock) bool {
	return l.holder != nil && l.holder == h.token || h.isEntity(l.entity)
}

// applyOwnCommand applies a command made by ownCommand.
func (m *model) applyOwnCommand(c fsm.Command, caller *modelToken) fsm.Code {
	if m.stage != raised {
		return fsm.Invalid
	}
	switch c := c.(type) {
	case *fsm.RevokeOwn:
		for _, n := range m.holderOf(caller, c.Entity).targets(c.Targets...) {
			n.revoked = true
		}
	case *fsm.LockOwn:
		return m.lockOwn(c, m.holderOf(caller, c.Entity))
	case *fsm.UnlockOwn:
		h := m.holderOf(caller, c.Entity)
		if c.Target == "" {
			return m.liftHolderLocks(func(l modelHolderLock) bool { return l.name == c.Name && h.hasLock(l) })
		}
		return m.liftHolderLocks(func(l modelHolderLock) bool {
			return slices.Contains(h.targets(c.Target), l.token) && (h.hasLock(l) || h.holds(l.holder))
		})
	case *fsm.DeleteHolderLocks:
		return m.liftHolderLocks(func(l modelHolderLock) bool { return l.token.rec.Accessor == c.Target && l.token.alive(m.at) })
	}
	return 0
}

func (m *model) lockOwn(c *fsm.LockOwn, h modelHolder) fsm.Code {
	if c.Until <= m.at {
		return fsm.Invalid
	}
	m.liftHolderLocks(func(l modelHolderLock) bool { return l.name == c.Name && h.hasLock(l) })
	for _, n := range h.targets(c.Targets...) {
		l := modelHolderLock{token: n, entity: h.entity, name: c.Name, until: c.Until}
		if h.entity == "" {
			l.holder = h.token
		}
		m.holderLocks = append(m.holderLocks, l)
	}
	return 0
}

func (m *model) liftHolderLocks(lift func(modelHolderLock) bool) fsm.Code {
	m.holderLocks = slices.DeleteFunc(m.holderLocks, func(l modelHolderLock) bool { return l.until <= m.at })
	before := len(m.holderLocks)
	if m.holderLocks = slices.DeleteFunc(m.holderLocks, lift); len(m.holderLocks) == before {
		return fsm.NotFound
	}
	return 0
}

// holderLocksOf returns the names of the locks of holders that suspend n.
func (m *model) holderLocksOf(n *modelToken) (names []string) {
	for ; n != nil; n = n.parent {
		for _, l := range m.holderLocks {
			if name := fsm.HolderLockPrefix + l.name; l.token == n && l.until > m.at && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// compareOwnTokens checks that a holder lists its descendants and nothing foreign. The orphans of
// its entity may lack until their former parent is reclaimed.
func (m *model) compareOwnTokens(machine *fsm.Machine, index uint64) error {
	n := m.all[len(m.all)-1-int(index)%min(len(m.all), 40)]
	if m.stage != raised || !n.alive(m.at) {
		return nil
	}
	members, _ := machine.Tokens().OwnTokens(fsm.OwnTrees{Token: n.rec.Hash, Entity: true}, "", m.at)
	listed := map[*modelToken]bool{}
	for _, t := range members {
		listed[m.tokens[t.Hash]] = true
	}
	h, tree := m.holderOf(n, true), m.holderOf(n, false)
	for _, other := range m.all {
		needed := tree.holds(other) || h.holds(other) && (other.rec.Login.Mount != "" || listed[other.parent])
		if listed[other] && !h.holds(other) || !listed[other] && needed {
			return fmt.Errorf("holder %s lists %s: %v, want %v",
				n.rec.Accessor, other.rec.Accessor, listed[other], !listed[other])
		}
	}
	return nil
}
