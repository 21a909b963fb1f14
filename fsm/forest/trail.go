package forest

import (
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// maxTrailWalk is the number of ancestors that are read to derive the trail of a child. A deeper
// child stores its own origin, so that a holder cannot make requests costly by building a deep tree.
const maxTrailWalk = 32

// maxToldOrigin is the size of the largest origin from which a child derives its own. Below a larger
// origin, a child stores a shortened one. Without this bound, a holder could let an origin grow for
// ever by orphaning one child after the other.
const maxToldOrigin = 6 << 10

// Trail returns the trail of the token, which must be alive.
func (t Token) Trail() token.Trail {
	z := t.forest.unfrozen()
	return z.Trail(t.ref)
}

// Makers returns the trail of the credentials that have made the token, which lacks the token's own
// step. The token must be alive.
func (t Token) Makers() token.Trail {
	z := t.forest.unfrozen()
	return z.trailWith(t.ref)
}

// TellsOrigin reports whether a new child can derive its origin from the token, and so need not
// store one. A child derives only the first line of its parent's trail, because a later rotation of
// the parent does not concern the child.
func (t Token) TellsOrigin() bool {
	f, r := t.forest, t.ref
	for range maxTrailWalk {
		if origin := f.origins.of(r); origin != "" {
			ofAncestor := r != t.ref
			return len(origin) <= maxToldOrigin && (ofAncestor || origin.HasOneLine())
		}
		r = f.nodes.get(r).parent
		if r == 0 {
			return true
		}
	}
	return false
}

// OriginOfCopy returns the origin that a copy of the token must store. An orphan that is still
// linked to its revoked parent has not stored its origin yet, so the result is derived from its
// makers.
func (t Token) OriginOfCopy() token.Origin {
	if f := t.forest; f.nodes.get(t.ref).parent != f.Parent(t.ref) {
		return t.Makers().Pack()
	}
	return t.forest.origins.of(t.ref)
}

// HasChildren reports whether other tokens, dead or alive, are linked below the token.
func (t Token) HasChildren() bool { return t.forest.nodes.detail(t.ref).links.child != 0 }

// HasChildren is Token.HasChildren for a token of the frozen copy.
func (z *Frozen) HasChildren(r Ref) bool { return z.detail(r).links.child != 0 }

// Trail is Token.Trail for a token of the frozen copy.
func (z *Frozen) Trail(r Ref) token.Trail { return z.trailWith(r, z.step(r)) }

// DisplayName returns the token's display name.
func (z *Frozen) DisplayName(r Ref) string {
	d := z.properties.at(z.nodes.at(uint32(r)).properties).afterPolicies()
	return d.text()
}

// trailWith returns the trail of the makers of r, followed by the steps in own.
func (z *Frozen) trailWith(r Ref, own ...token.Step) token.Trail {
	steps := append(make([]token.Step, 0, 4), own...)
	top := r
	for z.derivesOrigin(top) && len(steps) < len(own)+maxTrailWalk {
		top = z.nodes.at(uint32(top)).parent
		steps = append(steps, z.step(top))
	}
	slices.Reverse(steps)
	if len(steps) == 0 {
		return z.storedMakers(r, z.step(r).Kind)
	}
	makers := z.storedMakers(top, steps[0].Kind)
	if top != r {
		makers = makers[:min(1, len(makers))]
	}
	return makers.Then(steps...)
}

// derivesOrigin reports whether r stores no origin, and derives it from its parent. That parent may
// be in the state Orphaning.
func (z *Frozen) derivesOrigin(r Ref) bool {
	return z.nodes.at(uint32(r)).parent != 0 && sparseAt(z.origins.ofToken.pages, r) == 0
}

func (z *Frozen) storedMakers(r Ref, kind token.StepKind) token.Trail {
	login := z.properties.at(z.nodes.at(uint32(r)).properties).decodeLogin()
	login.Origin = z.origins.of(r)
	return login.Makers(kind)
}

// step is token.Record.Step without decoding the record.
func (z *Frozen) step(r Ref) token.Step {
	n := z.nodes.at(uint32(r))
	p := z.properties.at(n.properties)
	login := p.decodeLogin()
	return login.Step(z.stepID(r), z.detail(r).terms.created, z.paths.at(n.path).name, p.hasPolicy)
}

func (z *Frozen) stepID(r Ref) token.StepID {
	n := z.nodes.at(uint32(r))
	if n.accessLen == longAccessor {
		return token.StepIDOf(z.properties.at(n.properties).longAccessor())
	}
	return token.StepIDOf(z.detail(r).accessor[:n.accessLen])
}
