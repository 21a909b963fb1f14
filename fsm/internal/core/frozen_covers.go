package core

import (
	"errors"
	"fmt"

	"github.com/tokengrove/grove/fsm/forest"
)

// FrozenCovers is an immutable copy of the derived state that is stored by the slot of a token or a budget.
// Slots differ between machines, so a comparison must find each token by its hash, and each budget by its ID.
type FrozenCovers struct {
	state *Frozen
	hints forest.LockHints
}

// FreezeCovers adds the covers to f, which m.Freeze must have returned for the present index.
func (m *Machine) FreezeCovers(f *Frozen) *FrozenCovers {
	return &FrozenCovers{f, m.Tokens.Forest.FreezeLockHints()}
}

// Compare returns the differences from fresh, which was restored from the rows of the same index.
func (c *FrozenCovers) Compare(fresh *Machine) error {
	return errors.Join(c.compareLocks(&fresh.Tokens), c.compareBudgets(&fresh.Tokens.Budgets))
}

// compareLocks returns the first live token that a lock suspends in only one of the two states.
func (c *FrozenCovers) compareLocks(fresh *Tokens) error {
	now, tokens, locks := fresh.Meta.At, c.state.Forest(), FrozenOf[LockTable](c.state)
	for r := range tokens.LiveView(now).Tokens {
		ref := fresh.Forest.Find(tokens.Hash(r))
		t := fresh.Forest.Token(ref)
		if !c.hints.Include(r, t) {
			return fmt.Errorf("the cover of a holder's lock lacks the token with the accessor %s", tokens.Accessor(r))
		}
		for i, l := range locks {
			got, want := tokens.Covers(&l.Selector, r), fresh.FilterLocks[i].Selector.Covers(t)
			// A token that matches the filter itself is suspended with or without a cover.
			if got != want && !l.expired(now) && !new(fresh.subject(ref, now)).Matches(l.Selector.Filter) {
				return fmt.Errorf("the cover of lock %q has the token with the accessor %s: %t, derived anew: %t",
					l.Name, tokens.Accessor(r), got, want)
			}
		}
	}
	return nil
}

// compareBudgets returns the first budget with a wrong count of tokens.
func (c *FrozenCovers) compareBudgets(fresh *TokenBudgets) error {
	counted := fresh.Table.TokensOf
	for b := range FrozenOf[FrozenBudgets](c.state).All {
		if b.Tokens != counted(b.ID) {
			return fmt.Errorf("token budget %v counts %d tokens, derived anew: %d", b.ID, b.Tokens, counted(b.ID))
		}
	}
	return nil
}
