package filter

import (
	"slices"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Token describes a token that need not be stored, such as a dead token or a batch token. It is not
// safe for concurrent use.
type Token struct {
	Record    *token.Record
	Ancestors []token.Accessor // parent first
	// HasAncestor, if it is set, finds the ancestors that Ancestors omits.
	HasAncestor func(token.Accessor) bool
	// InheritedDeadline is the earliest deadline of the ancestors, 0 if none has one.
	InheritedDeadline token.Instant
	TooDeep           bool           // the token has more than DepthLimit ancestors
	LastUsed          token.Instant  // 0 if no use is recorded
	TrackedSince      token.Instant  // see IdleSince
	Calendar          token.Calendar // translates the dates in a filter
	Locked            bool
	Owners            Owners // needed if the filter ReadsOwners
	Namespaces        namespace.Table
	// Only a filter for a list needs Count, which may return NoCount, and InBudget.
	Count    func(Field) int64
	InBudget func(token.BudgetID) bool
	// Unknown, if it is set, names the conditions that count in favour of a match of a bounded filter.
	Unknown func(*Condition) bool

	policies []string // sorted; nil until a condition needs them
}

// Match reports whether t matches the filter at now.
func (f *Filter) Match(t *Token, now token.Instant) bool {
	return f.Holds(func(c *Condition) bool { return t.satisfies(c, now) })
}

func (t *Token) satisfies(c *Condition, now token.Instant) bool {
	if t.TooDeep && c.LimitsDepth() || t.Unknown != nil && t.Unknown(c) {
		return c.undecided
	}
	if holds, decided := c.ByNamespace(t.Namespaces, t.Record.Path); decided {
		return holds
	}
	switch rec := t.Record; c.Field {
	case Accessor:
		return c.MatchText(string(rec.Accessor))
	case DisplayName:
		return t.matchName(c, rec.DisplayName)
	case Path:
		return c.MatchText(namespace.NameOf(rec.Path))
	case Policies:
		return t.matchPolicies(c)
	case Role:
		return c.MatchText(rec.Role)
	case MetaValue:
		if value, present := rec.Meta[c.Key]; present {
			return t.matchName(c, value)
		}
		return c.MatchesMissingKey(c.MatchText)
	case MetaKeys:
		return matchKeys(c, rec.Meta)
	case Type:
		return c.MatchText(rec.Type.String())
	case BoundCIDRs:
		return matchList(c, rec.BoundCIDRs)
	case Entity:
		return c.MatchText(rec.Login.Entity)
	case Owner, Group, Issuer:
		return c.MatchLoginAt(t.Owners, rec.Login, t.Namespaces, rec.Path)
	case Renewable:
		return rec.Renewable
	case Orphan:
		return rec.Orphan()
	case Parent:
		return len(t.Ancestors) > 0 && string(t.Ancestors[0]) == c.Value
	case Ancestor:
		return slices.Contains(t.Ancestors, token.Accessor(c.Value)) ||
			t.HasAncestor != nil && t.HasAncestor(token.Accessor(c.Value))
	case Created:
		return c.RangeIn(t.Calendar, now).Contains(int64(rec.Created))
	case Expires:
		if c.ReadsRealEnd() {
			return c.RangeIn(t.Calendar, now).Contains(min(Expiry(rec.Deadline), Expiry(t.InheritedDeadline)))
		}
		return c.RangeIn(t.Calendar, now).Contains(Expiry(rec.Deadline))
	case NumUses:
		return c.RangeIn(t.Calendar, now).Contains(int64(rec.UsesLeft))
	case LastUsed:
		if c.Operator == IsEmpty {
			return t.LastUsed == 0
		}
		return c.RangeIn(t.Calendar, now).Contains(IdleSince(t.LastUsed, rec.Created, t.TrackedSince, now))
	case Locked:
		return t.Locked
	case Budget:
		return t.InBudget(c.Budget)
	}
	return c.Field.IsCount() && c.RangeIn(t.Calendar, now).Contains(t.Count(c.Field))
}

func (t *Token) matchName(c *Condition, name string) bool {
	return c.MatchText(name) || t.Record.FromLogin() && c.MatchesIfLogin(name)
}

func (t *Token) matchPolicies(c *Condition) bool {
	if c.Operator != Equal {
		return matchList(c, t.Record.Policies)
	}
	if t.policies == nil {
		if t.policies = t.Record.Policies; !slices.IsSorted(t.policies) {
			t.policies = slices.Sorted(slices.Values(t.policies))
		}
	}
	_, found := slices.BinarySearch(t.policies, c.Element())
	return found
}

func matchList(c *Condition, list []string) bool {
	if size := 0; c.LimitsLists() {
		for _, s := range list {
			if size += ElementSize(s); size > ReadLimit {
				return c.undecided
			}
		}
	}
	return slices.ContainsFunc(list, c.MatchText)
}

func matchKeys(c *Condition, meta map[string]string) bool {
	if c.Operator == Equal {
		_, present := meta[c.Value]
		return present
	}
	if size := 0; c.LimitsLists() {
		for key := range meta { // order: a sum
			if size += ElementSize(key); size > ReadLimit {
				return c.undecided
			}
		}
	}
	for key := range meta { // order: any match
		if c.MatchText(key) {
			return true
		}
	}
	return false
}
