package sim

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

// constrainNew gives rec the constraints of its caller, which may be nil. It returns false if they
// forbid those that rec asks for.
func (m *model) constrainNew(rec *token.Record, caller *modelToken) bool {
	if m.stage != raised || caller == nil {
		return m.stage == raised || rec.Constraints == ""
	}
	c, asked := caller.rec.Constraints.Unpack(), rec.Constraints.Unpack()
	if asked.Binding.Key != "" {
		c.Binding = asked.Binding
	}
	if asked.Audience != nil {
		c.Audience = asked.Audience
	}
	if asked.Scope != nil && !slices.Equal(asked.Scope, c.Scope) {
		c.Scope, c.WiderScopes = asked.Scope, c.Pack().Scopes()
	}
	c.Actors = append(c.Actors, asked.Actors...)
	rec.Constraints = c.Pack()
	return len(c.Actors) <= token.MaxActors && mayObtain(caller, rec.Constraints)
}

// mayObtain reports whether caller, which may be nil, may get a token with these constraints.
func mayObtain(caller *modelToken, packed token.PackedConstraints) bool {
	if caller == nil {
		return true
	}
	own, c := caller.rec.Constraints.Unpack(), packed.Unpack()
	accepts := func(c token.Constraints, service string) bool {
		return c.Audience == nil || slices.Contains(c.Audience, service)
	}
	for _, service := range []string{"a", "b", "other"} {
		if accepts(c, service) && !accepts(own, service) {
			return false
		}
	}
	return (own.Binding.Key == "" || own.Binding.Key == c.Binding.Key) &&
		(own.Scope == nil || len(c.Scope) <= len(own.Scope)) && strings.HasPrefix(scopeChain(c), scopeChain(own)) &&
		strings.HasPrefix(strings.Join(c.Actors, ""), strings.Join(own.Actors, ""))
}

func scopeChain(c token.Constraints) (chain string) {
	for _, scope := range c.Pack().Scopes() {
		chain += strings.Join(scope, ",") + ";"
	}
	return chain
}

// addConstraints constrains a sixth of the tokens after the upgrade, and a few too early.
func (g *generator) addConstraints(rec *token.Record) {
	if n := g.r.IntN(100); n >= 16 || !g.raised && n > 0 {
		return
	}
	c := token.Constraints{
		Audience: oneOf(g, [][]string{nil, {"a"}, {"b"}, {"a", "b"}}),
		Scope:    oneOf(g, [][]string{nil, nil, {"p"}, {"p", "q"}}),
		Actors:   oneOf(g, [][]string{nil, {"x"}, {"y", "x", "y", "x", "y"}}),
	}
	if n := byte(g.r.IntN(8)); n < 4 {
		c.Binding = token.NewBinding([]byte{n / 2}, []byte{n})
	}
	rec.Constraints = c.Pack()
}
