package sim

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// switchChanged is the key of the last change of the switch in configModel.changed.
const switchChanged = "delegation switch"

// limitNew gives the token of c the limits of its caller. It returns false if they forbid the token.
func (m *model) limitNew(c *fsm.CreateToken, caller *modelToken) bool {
	rec := &c.Token
	if m.stage != raised || caller == nil {
		return rec.Limits == ""
	}
	asked, inherited := rec.Limits.Unpack(), caller.rec.Limits.Unpack()
	l := token.Limits{
		Rules: inherited.Rules, Addresses: asked.Addresses || inherited.Addresses, Generations: asked.Generations,
	}
	for _, set := range asked.Rules {
		if !slices.ContainsFunc(l.Rules, func(old token.RuleSet) bool { return fmt.Sprint(old) == fmt.Sprint(set) }) {
			l.Rules = append(l.Rules, set)
		}
	}
	if left := inherited.Generations - 1; left > 0 && (l.Generations == 0 || left < l.Generations) {
		l.Generations = left
	}
	if inherited.Generations == 1 || l.Addresses && len(rec.BoundCIDRs) == 0 {
		return false
	}
	rec.Limits = l.Pack()
	ownEntity := rec.Login.Entity != "" && rec.Login.Entity != caller.rec.Login.Entity
	if !c.Elevated && !ownEntity && !caller.rec.HasPolicy(policy.Root) {
		rec.Limits = limitsBelow(&caller.rec, rec)
	}
	return true
}

// limitsBelow returns the limits of rec with the ceilings of its creator, and the creator itself.
func limitsBelow(creator, rec *token.Record) token.PackedLimits {
	l, inherited := rec.Limits.Unpack(), creator.Limits.Unpack()
	l.Ceilings, l.Creator = inherited.Ceilings, inherited.Creator
	losesEntity := rec.Login.Entity != creator.Login.Entity
	if losesEntity || !slices.Equal(rec.Policies, creator.Policies) {
		l.Ceilings = append(l.Ceilings, token.Ceiling{Policies: creator.Policies})
	}
	for i := 0; losesEntity && i < len(l.Ceilings); i++ {
		l.Ceilings[i].OfCreator, l.Creator = true, creator.Login.Entity
	}
	return l.Pack()
}

// mayDerive reports whether the policies of a token can come from its parent.
func mayDerive(parent *token.Record, policies []string) bool {
	return !parent.HasPolicy(policy.Root) &&
		!slices.ContainsFunc(policies, func(p string) bool { return !parent.HasPolicy(p) })
}

// ceilingsChanged reports whether the switch, or a policy or the entity of a ceiling, has changed
// since epoch.
func (m *model) ceilingsChanged(rec *token.Record, epoch uint64) bool {
	l := rec.Limits.Unpack()
	return slices.ContainsFunc(l.Ceilings, func(c token.Ceiling) bool {
		creator := modelToken{rec: token.Record{Login: rec.Login}}
		if c.OfCreator {
			creator.rec.Login.Entity = l.Creator
		}
		return m.config.changed[switchChanged] > epoch || m.config.anyChanged(c.Policies, epoch) ||
			m.entityChanged(&creator, epoch)
	})
}

// batchCeilingsChanged is ceilingsChanged for a batch token, which has the ceilings of a child.
func (m *model) batchCeilingsChanged(b *fsm.BatchToken, epoch uint64) bool {
	parent := m.find(fsm.Target{Accessor: b.Parent})
	if m.stage != raised || parent == nil || !mayDerive(&parent.rec, b.Policies) {
		return false
	}
	rec := token.Record{Policies: b.Policies, Login: parent.rec.Login}
	rec.Limits = limitsBelow(&parent.rec, &rec)
	return m.ceilingsChanged(&rec, epoch)
}

func (m *model) putDelegation(c *fsm.PutDelegation) fsm.Code {
	if m.stage != raised {
		return fsm.Invalid
	}
	if m.enforcesCeilings != c.Enforce {
		m.enforcesCeilings = c.Enforce
		m.config.epoch++
		m.config.changed[switchChanged] = m.config.epoch
	}
	return 0
}

func (m *model) addCeilings(c *fsm.AddCeilings) fsm.Code {
	if m.stage != raised || m.enforcesCeilings {
		return fsm.Invalid
	}
	for _, accessor := range c.Tokens {
		n := m.find(fsm.Target{Accessor: accessor})
		if n != nil && n.parent != nil && mayDerive(&n.parent.rec, n.rec.Policies) &&
			n.rec.Login.Entity == n.parent.rec.Login.Entity {
			n.rec.Limits = limitsBelow(&n.parent.rec, &n.rec)
		}
	}
	return 0
}

// addNarrowing narrows a fifth of the tokens after the upgrade, and a few too early.
func (g *generator) addNarrowing(rec *token.Record) {
	if n := g.r.IntN(100); n >= 20 || !g.raised && n > 0 {
		return
	}
	l := token.Limits{Generations: g.r.IntN(4), Addresses: g.r.IntN(6) == 0}
	if g.r.IntN(2) == 0 {
		l.Rules = []token.RuleSet{{Allow: []string{fmt.Sprint("read:app/", g.r.IntN(3))}}}
	}
	rec.Limits = l.Pack()
}

// delegationCommand makes a change of the switch, a step that prepares it, or a child with some of
// the policies of its caller.
func (g *generator) delegationCommand() fsm.Command {
	switch g.r.IntN(6) {
	case 0:
		if g.r.IntN(2) == 0 {
			return &fsm.PutSwitch{Caller: g.caller(), Switch: fsm.SwitchDelegation, Enforce: g.r.IntN(2) == 0}
		}
		return &fsm.PutDelegation{Caller: g.caller(), Enforce: g.r.IntN(2) == 0}
	case 1:
		c := new(fsm.AddCeilings)
		for range 8 {
			if n := g.m.tokens[g.target()]; n != nil {
				c.Tokens = append(c.Tokens, n.rec.Accessor)
			}
		}
		return c
	}
	c := g.create().(*fsm.CreateToken)
	if n := g.m.tokens[c.Caller.Token]; n != nil {
		c.Elevated = false
		c.Token.Policies = slices.DeleteFunc(slices.Clone(n.rec.Policies), func(string) bool {
			return g.r.IntN(3) == 0
		})
		c.Token.TTL = g.seconds(1, 60)
	}
	return c
}
