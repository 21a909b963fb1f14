package sim

import (
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

func (m *model) settle(c *fsm.SettleTokens) fsm.Code {
	if m.stage != raised {
		return fsm.Invalid
	}
	for _, accessor := range c.Tokens {
		if n := m.find(fsm.Target{Accessor: accessor}); n != nil && n.parent != nil && n.rec.Role == "" &&
			!n.rec.Settled {
			n.rec.Settled, n.rec.Inherited = true, &c.Inherited
		}
	}
	return 0
}

func (g *generator) inherited() token.Inherited {
	in := token.Inherited{DisplayName: []string{"", "token-creator"}[g.r.IntN(2)]}
	if g.r.IntN(2) == 0 {
		in.Meta = map[string]string{"n": fmt.Sprint(g.r.IntN(3))}
	}
	return in
}

// addInheritance settles half of the tokens after the upgrade, and a few too early.
func (g *generator) addInheritance(rec *token.Record) {
	if g.r.IntN(2) == 0 || !g.raised && g.r.IntN(20) != 0 {
		return
	}
	if rec.Settled = !rec.Orphan(); g.r.IntN(2) == 0 {
		rec.Inherited = new(g.inherited())
	}
}

func (g *generator) settleTokens() fsm.Command {
	c := &fsm.SettleTokens{Inherited: g.inherited()}
	for range 8 {
		if n := g.m.tokens[g.target()]; n != nil {
			c.Tokens = append(c.Tokens, n.rec.Accessor)
		}
	}
	return c
}
