package sim

import (
	"fmt"
	"math"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// wrapCommand makes a command that wraps or unwraps a response.
func (g *generator) wrapCommand() fsm.Command {
	if g.r.IntN(3) == 0 {
		return g.unwrap()
	}
	var inner fsm.Command
	switch g.r.IntN(4) {
	case 0:
	case 1:
		inner = g.unwrap() // rewrap
	default:
		inner = g.command()
	}
	g.count++
	w := &fsm.Wrap{
		Hash: hashOf(g.count), Accessor: accessorOf(g.count), Path: paths[g.r.IntN(len(paths))],
		TTL: g.seconds(0, 60), Content: fmt.Append(nil, "w", g.r.IntN(100)),
	}
	if g.r.IntN(2) == 0 {
		w.Creator = g.caller().Token
		if n := g.m.tokens[w.Creator]; n != nil && g.raised {
			w.CountsFor = fsm.WrapHolder{
				Login: n.rec.Login.ForWrapping(), Decided: revokedpath.Version{Index: math.MaxUint64},
			}
			if g.count%4 != 0 {
				w.CountsFor.Constraints = n.rec.Constraints
			}
		}
	}
	if inner == nil {
		return w
	}
	if err := w.Around(inner); err != nil {
		return inner // inner is already wrapped
	}
	return w
}

// unwrap makes an Unwrap, preferably for a wrapping token. Sometimes that token is also the caller.
func (g *generator) unwrap() fsm.Command {
	c := &fsm.Unwrap{Caller: g.caller(), Token: g.target()}
	for range 20 {
		if n := g.m.tokens[c.Token]; n != nil && isWrappingToken(n) {
			break
		}
		c.Token = g.target()
	}
	if g.r.IntN(3) == 0 {
		c.Caller.Token = c.Token
	}
	return c
}

func isWrappingToken(n *modelToken) bool {
	return len(n.rec.Policies) == 1 && n.rec.Policies[0] == policy.Wrapping
}

// wrap applies a command with a wrapped response. The wrapping token is revoked if the command
// fails or is stale.
func (m *model) wrap(w *fsm.Wrap) outcome {
	if w.TTL <= 0 || m.stage != raised && w.CountsFor != (fsm.WrapHolder{}) ||
		!mayObtain(m.find(fsm.Target{Token: w.Creator}), w.CountsFor.Constraints) {
		return outcome{code: fsm.Invalid, uses: -1}
	}
	n := &modelToken{
		rec: token.Record{
			Hash: w.Hash, Accessor: w.Accessor, Type: token.Service, Path: w.Path, Policies: []string{policy.Wrapping},
			NumUses: 1, UsesLeft: 1,
			TTL: w.TTL, LeaseTTL: w.TTL, ExplicitMax: w.TTL, Created: m.at, Deadline: m.at.Add(w.TTL),
			Login: w.CountsFor.Login, Constraints: w.CountsFor.Constraints,
		},
		cubbyhole: map[string]string{fsm.WrappedResponseKey: string(w.Content)},
	}
	if m.quotaRefusesToken(&n.rec) {
		return outcome{code: fsm.TooMany, uses: -1}
	}
	m.add(n)
	a := outcome{uses: -1}
	if w.Inner != 0 {
		c := mustCommand(fsm.Item{Kind: w.Inner, Body: w.Body})
		if create, ok := c.(*fsm.CreateToken); ok && m.config.anyChanged(create.Token.Policies, create.Caller.Epoch) {
			a.stale = true
		} else {
			a = m.step(c)
		}
	}
	n.revoked = n.revoked || a.code != 0 || a.stale
	return a
}

// unwrap consumes a wrapping token.
func (m *model) unwrap(c *fsm.Unwrap, caller *modelToken) fsm.Code {
	n := m.find(fsm.Target{Token: c.Token})
	if n == nil || !isWrappingToken(n) {
		return fsm.Invalid
	}
	if n != caller {
		n.revoked = true
	}
	return 0
}
