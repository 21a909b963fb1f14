package core

import (
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// delegationKey is the key of changes of SwitchDelegation.
const delegationKey = "d"

// Bounds of one AddCeilings.
const (
	MaxCeilingTokens = 1024
	MaxCeilingBytes  = 1 << 20 // of the tokens; the last one may exceed it
)

// EnforcesCeilings reports whether the ceilings of tokens take effect.
func (m *Machine) EnforcesCeilings() bool { return m.Enforces(SwitchDelegation) }

// PutDelegation is PutSwitch for SwitchDelegation, and also works below SwitchesVersion. Before the
// proposer turns the switch on, it gives older tokens their ceilings with AddCeilings.
type PutDelegation struct {
	Caller  Caller `cbor:"1,keyasint,omitzero"`
	Enforce bool   `cbor:"2,keyasint,omitempty"`
}

func (*PutDelegation) Kind() Kind                 { return KindPutDelegation }
func (*PutDelegation) GoingBack(*Machine) Outcome { return FromPresent }
func (c *PutDelegation) Sender() Caller           { return c.Caller }

func (*PutDelegation) Needs() Requirement {
	return Since(DelegationVersion, refusal.DelegationUnsupported)
}

func (c *PutDelegation) Apply(m *Machine, _ *ApplyContext) Result {
	return m.setSwitch(SwitchDelegation, c.Enforce)
}

// AddCeilings gives children the ceilings that follow from their parents. Tokens lists parents
// before their children. The proposer has decided that these children derive their rights from their
// parents, because that decision needs an ACL. Result.Count is the number of list entries that were
// handled; the proposer sends the rest again.
type AddCeilings struct {
	Tokens []token.Accessor `cbor:"1,keyasint"`
}

func (*AddCeilings) Kind() Kind             { return KindAddCeilings }
func (*AddCeilings) Growth(*Machine) Growth { return UpkeepGrowth }

func (*AddCeilings) Needs() Requirement {
	return Since(DelegationVersion, refusal.DelegationUnsupported)
}

// Apply skips the tokens that have died or become orphans meanwhile.
func (c *AddCeilings) Apply(m *Machine, _ *ApplyContext) (r Result) {
	if m.EnforcesCeilings() || len(c.Tokens) > MaxCeilingTokens {
		return Refuse(Invalid, refusal.InvalidCeilingStep, MaxCeilingTokens)
	}
	f := m.Tokens.Forest
	for size := 0; r.Count < uint64(len(c.Tokens)) && size < MaxCeilingBytes; r.Count++ {
		ref := m.Tokens.FindLive(Target{Accessor: c.Tokens[r.Count]})
		if ref == 0 || f.Parent(ref) == 0 {
			continue
		}
		rec := f.Record(ref)
		parent := f.Token(f.Parent(ref))
		limits, derives, err := limitsBelow(parent.Holder(), &rec)
		if err != nil {
			return RefuseFor(Invalid, err)
		}
		size += rec.Size() + new(parent.Copy()).Size()
		if !derives {
			continue
		}
		rec.Limits = limits
		if refused, ok := m.Tokens.CheckRoom(&rec); !ok {
			return refused
		}
		f.SetLimits(ref, limits)
	}
	return r
}

func (c *AddCeilings) GoingBack(*Machine) Outcome {
	// A restore always repeats this command, because the switch that needs the ceilings stays on.
	return Repeated.By(func(p Past) { p.Repeat(c) })
}

// limitsBelow returns the limits that an existing child has if it derives its rights from its
// parent. derives is false if the child's policies or entity show that its rights come from
// elsewhere. It is also false if the parent has the root policy, which needs no ceiling.
func limitsBelow(parent token.Holder, child *token.Record) (limits token.PackedLimits, derives bool, err error) {
	if !isSubset(child.Policies, parent.Policies) || child.Login.Entity != parent.Entity ||
		slices.Contains(parent.Policies, policy.Root) {
		return "", false, nil
	}
	limits, err = child.Limits.Unpack().Below(parent, child.Policies, child.Login.Entity).PackWithinBounds()
	return limits, true, err
}

// CeilingToken is a live token that has ceilings, or would get them.
type CeilingToken struct {
	Record token.Record // with all its ceilings
	// Missing reports that the token does not store them yet.
	Missing bool
	// Err is set if they exceed the bounds.
	Err error
}

// CeilingTokens calls visit for the live tokens that have ceilings or should get them, parents
// before their children, until visit returns false. A token of an earlier release does not record
// whether it was made with sudo or with a role's policies, so the function elevated decides that.
func (f *Frozen) CeilingTokens(
	now token.Instant, elevated func(parent, child *token.Record) bool, visit func(CeilingToken) bool,
) {
	view := f.Forest().LiveView(max(f.header.At, now))
	for ref := range view.OrphansWithCeilings {
		if !visit(CeilingToken{Record: view.Record(ref)}) {
			return
		}
	}
	plan := ceilingPlan{
		view: view, elevated: elevated, planned: map[forest.Ref]token.PackedLimits{},
		texts: map[token.PackedLimits]token.PackedLimits{},
	}
	for child, parent := range view.ChildrenInOrder() {
		if t, ok := plan.add(child, parent); ok && !visit(t) {
			return
		}
	}
}

// ceilingPlan computes the ceilings of children from those that their parents have or will get.
type ceilingPlan struct {
	view     *forest.LiveView
	elevated func(parent, child *token.Record) bool
	planned  map[forest.Ref]token.PackedLimits         // for the tokens that lack ceilings
	texts    map[token.PackedLimits]token.PackedLimits // lets equal limits share their memory
}

// add returns a child with its ceilings, and false if it needs none.
func (p *ceilingPlan) add(child, parent forest.Ref) (CeilingToken, bool) {
	inherited, isPlanned := p.planned[parent]
	if !isPlanned {
		inherited = p.view.Limits(parent)
	}
	stored := p.view.Limits(child).Summary().Ceilings > 0
	if !stored && p.needsNoCeiling(child, parent, inherited) {
		return CeilingToken{}, false
	}
	t := CeilingToken{Record: p.view.Record(child)}
	creator := p.view.Record(parent)
	creator.Limits = inherited
	limits, derives, err := limitsBelow(creator.Holder(), &t.Record)
	upToDate := err == nil && limits == t.Record.Limits
	if !derives || upToDate {
		return t, stored
	}
	if !stored && p.elevated(&creator, &t.Record) {
		return t, false
	}
	t.Missing = true
	t.Err = err
	if err == nil {
		if p.texts[limits] == "" {
			p.texts[limits] = limits
		}
		t.Record.Limits = limits
		p.planned[child] = p.texts[limits]
	}
	return t, true
}

// needsNoCeiling reports whether the parent is a root token, or has the same policies as the child
// and no ceilings among its limits.
func (p *ceilingPlan) needsNoCeiling(child, parent forest.Ref, ofParent token.PackedLimits) bool {
	if p.view.HasPolicy(parent, policy.Root) {
		return true
	}
	return ofParent.Summary().Ceilings == 0 && p.view.SamePolicies(parent, child)
}
