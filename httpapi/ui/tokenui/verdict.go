package tokenui

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

// verdict tells whether a token's requests pass the gates that hold for every path. Its fields are in
// the order of those gates.
type verdict struct {
	Entity identity.Standing
	Locks  []lock
	// EmptyBudget has no request left, and FullBudget has no room for a token. Either may be nil.
	EmptyBudget, FullBudget *wire.Budget
	// RequestsLeft is the least that the uses and the budgets allow, nil if they set no limit.
	RequestsLeft *uint64
	// Unsure reports that the token has a budget that the user may not read.
	Unsure bool
}

// Verdict sums up the page.
func (p *tokenPage) Verdict() verdict {
	t := p.Lineage.Token
	v := verdict{Entity: t.standing, Locks: p.Locks, Unsure: t.BudgetID != "" && len(p.Budgets) == 0}
	var limits []uint64
	if t.NumUses > 0 {
		limits = append(limits, uint64(t.NumUses))
	}
	for _, b := range p.Budgets { // an enclosing budget comes later, and must be raised in any case
		if b.RequestsLeft != nil {
			if limits = append(limits, *b.RequestsLeft); *b.RequestsLeft == 0 {
				v.EmptyBudget = b.Budget
			}
		}
		if b.TokensLeft != nil && *b.TokensLeft == 0 {
			v.FullBudget = b.Budget
		}
	}
	if len(limits) > 0 {
		v.RequestsLeft = new(slices.Min(limits))
	}
	return v
}

// Works reports whether no gate refuses all requests of the token.
func (v verdict) Works() bool {
	return v.Entity == identity.Active && len(v.Locks) == 0 && v.EmptyBudget == nil
}

// State names the first cause of a refusal.
func (v verdict) State() string {
	switch {
	case v.Entity == identity.Disabled:
		return "Owner disabled"
	case v.Entity == identity.Deleted:
		return "Owner deleted"
	case len(v.Locks) > 0:
		return "Locked"
	case v.EmptyBudget != nil:
		return "Exhausted"
	case v.Unsure:
		return "Not locked"
	}
	return "Active"
}

// Remaining returns RequestsLeft as a text.
func (v verdict) Remaining() string {
	switch {
	case v.RequestsLeft != nil:
		return page.Number(*v.RequestsLeft)
	case v.Unsure:
		return "Unknown"
	}
	return "Unlimited"
}

// EntityProblem returns the sentence about an entity that is not active, or "".
func (v verdict) EntityProblem() string {
	switch v.Entity {
	case identity.Disabled:
		return "The entity that owns it, or for which it counts, is disabled."
	case identity.Deleted:
		return "The entity that owns it, or for which it counts, was deleted."
	}
	return ""
}

// standingIn finds the standing of a token's entity in the warnings of its lookup.
func standingIn(warnings []string) identity.Standing {
	for _, s := range []identity.Standing{identity.Disabled, identity.Deleted} {
		if slices.Contains(warnings, s.Explain()) {
			return s
		}
	}
	return identity.Active
}
