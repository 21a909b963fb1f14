package filter

// The limits of a bounded filter.
const (
	ReadLimit  = 1024 // bytes that a condition searches in a text or list
	DepthLimit = 1024 // ancestors of a token for which "ancestor" and "expires" are decided
)

// Bounded returns a copy whose cost for one token does not depend on the size of the token. If a
// condition cannot be decided within the limits, it has the result that favours a match of the
// filter. The copy therefore matches every token that f matches, and neither a long text nor a deep
// tree helps a token to escape. A filter of the original dialect is returned as it is.
func (f *Filter) Bounded() *Filter {
	if f.Empty() || f.dialect == Original {
		return f
	}
	bounded := *f
	bounded.conditions = make([]*Condition, len(f.conditions))
	bounded.root = f.root.bounded(bounded.conditions, true)
	return &bounded
}

// bounded copies the expression, and stores its conditions by their Index. favourable is the result
// of e that favours a match of the filter.
func (e expression) bounded(conditions []*Condition, favourable bool) *expression {
	favourable = favourable != e.negated
	if e.condition == nil {
		e.left, e.right = e.left.bounded(conditions, favourable), e.right.bounded(conditions, favourable)
		return &e
	}
	c := *e.condition
	c.limit, c.undecided = ReadLimit, favourable
	e.condition, conditions[c.Index] = &c, &c
	return &e
}

// Searches reports whether the cost of the condition grows with the length of a text.
func (c *Condition) Searches() bool {
	return c.Operator == Matches ||
		c.Operator == Contains && c.Value != "" && c.Field != Accessor && c.Field != Ancestor
}

// PatternBytes returns the memory of the condition's automata.
func (c *Condition) PatternBytes() (n int) {
	for _, a := range [...]*automaton{c.exact, c.folded} {
		if a != nil {
			n += 4 * (len(a.starts) + len(a.classes) + len(a.ascii) + len(a.next))
		}
	}
	return n
}

// LimitsLists reports whether the condition has the result Undecided for a list whose ElementSizes
// exceed ReadLimit.
func (c *Condition) LimitsLists() bool { return c.Operator == Matches && c.limit == ReadLimit }

// LimitsDepth reports whether the condition has the result Undecided for a token with more than
// DepthLimit ancestors.
func (c *Condition) LimitsDepth() bool {
	return (c.Field == Ancestor || c.Field == Expires) && c.limit == ReadLimit
}

// Undecided returns the result of the condition for a token that exceeds a limit.
func (c *Condition) Undecided() bool { return c.undecided }

// ElementSize returns the share of one element in the size of a list.
func ElementSize(s string) int { return len(s) + 1 }

// Variable returns a condition whose result can change during the life of a token, or nil.
func (f *Filter) Variable() *Condition {
	for _, c := range f.Conditions() {
		switch c.Field {
		case Orphan, Parent, Ancestor, Expires, NumUses, LastUsed, Locked, Owner, Group, Issuer:
			return c
		case Created:
			if c.origin == fromNow || c.origin == fromMidnight {
				return c
			}
		}
	}
	return nil
}
