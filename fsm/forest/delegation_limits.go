package forest

import (
	"iter"

	"github.com/tokengrove/grove/fsm/token"
)

// afterUses returns a decoder that stands after the number of uses, where the optional parts of the
// encoding begin; see properties.
func (p *properties) afterUses() decoder {
	d := decoder{p.withoutBudget(), p.cidrs().end()}
	for range 4 { // TTL, explicit max, period, uses
		d.uvarint()
	}
	return d
}

func (p *properties) limits() token.PackedLimits {
	if p.text[0]&flagLimits == 0 {
		return ""
	}
	d := p.afterUses()
	return token.PackedLimits(d.text())
}

// Limits returns the limits of the token. It does not allocate.
func (t Token) Limits() token.PackedLimits {
	return t.forest.properties.at(t.forest.nodes.get(t.ref).properties).limits()
}

// Holder returns the part of the token that decides its rights.
func (t Token) Holder() token.Holder {
	p := t.forest.properties.at(t.forest.nodes.get(t.ref).properties)
	d := decoder{p.text, skipTexts(p.text, flagBytes, 1)}
	return token.Holder{Policies: d.texts(), Entity: p.decodeLogin().Entity, Limits: p.limits()}
}

// HasExactly reports whether the token has these policies and no others. It does not allocate.
func (t Token) HasExactly(policies []string) bool {
	own := t.forest.properties.at(t.forest.nodes.get(t.ref).properties).policies()
	return own.count == uint64(len(policies)) && !own.any(func(name string) bool {
		differs := name != policies[0]
		policies = policies[1:]
		return differs
	})
}

// SetLimits replaces the limits of the token r.
func (f *Forest) SetLimits(r Ref, limits token.PackedLimits) {
	rec := f.Record(r)
	rec.Limits = limits
	f.replaceProperties(r, &rec)
}

// ChildrenInOrder yields the live tokens that have a parent, with that parent, in the order of creation.
func (c *LiveView) ChildrenInOrder() iter.Seq2[Ref, Ref] {
	return func(yield func(child, parent Ref) bool) {
		for _, o := range c.oldestFirst() {
			r := Ref(o.ref)
			if parent := c.Parent(r); parent != 0 && c.Alive(r) && !yield(r, parent) {
				return
			}
		}
	}
}

// Limits is Token.Limits for a token of the frozen copy.
func (z *Frozen) Limits(r Ref) token.PackedLimits {
	return z.properties.at(z.nodes.at(uint32(r)).properties).limits()
}

// HasPolicy is Token.HasPolicy for a token of the frozen copy.
func (z *Frozen) HasPolicy(r Ref, name string) bool {
	return z.properties.at(z.nodes.at(uint32(r)).properties).hasPolicy(name)
}

// SamePolicies reports whether two tokens of the frozen copy have the same policies.
func (z *Frozen) SamePolicies(a, b Ref) bool {
	policies := func(r Ref) string {
		return z.properties.at(z.nodes.at(uint32(r)).properties).encodedPolicies()
	}
	return policies(a) == policies(b)
}

// OrphansWithCeilings yields the live orphans that store ceilings, in the order of memory.
func (c *LiveView) OrphansWithCeilings(yield func(Ref) bool) {
	for r := range c.Tokens {
		if c.Parent(r) == 0 && c.Limits(r).Summary().Ceilings > 0 && !yield(r) {
			return
		}
	}
}
