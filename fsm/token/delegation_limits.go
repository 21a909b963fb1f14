package token

import (
	"slices"

	"github.com/tokengrove/grove/fsm/refusal"
)

// Bounds of the Limits of one token. A request evaluates every rule and every ceiling.
const (
	MaxRuleSets    = 16
	MaxRules       = 128 // of all rule sets
	MaxCeilings    = 32
	MaxLimitsBytes = 256 << 10 // packed
	MaxGenerations = 1 << 14
)

// Limits holds all that restricts a token beyond its own policies. A token stores the limits of all
// its ancestors, so a request reads one token at any depth. The methods never modify a list in place.
type Limits struct {
	// Rules holds the inline rules of the token and its creators, oldest first. Each set must allow a
	// request.
	Rules []RuleSet
	// Ceilings holds the policies of the creators from which the token derives its rights, oldest
	// first. Each must allow a request, if the cluster enforces them.
	Ceilings []Ceiling
	// Creator is the entity that the ceilings with OfCreator use.
	Creator string
	// Generations counts the token itself and the generations that may follow it. 0 means any number.
	Generations int
	// Addresses reports that every token made by this one stays within its BoundCIDRs.
	Addresses bool
	// LoginPolicies is set only in a collected token, which has no descendants. It holds the token policies
	// of its login. A path that the login's policies deny stays denied, whatever the offer grants.
	LoginPolicies []string
}

// RuleSet holds the inline rules of one creation as texts, which package acl parses. Without Allow,
// it allows all that it does not deny.
type RuleSet struct {
	Allow, Deny []string
}

// Ceiling describes the rights of a creator by the names of its policies, so that later changes of
// those policies count.
type Ceiling struct {
	Policies []string // sorted; they include all policies of the token that has the ceiling
	// OfCreator reports that identity policies and templates use Limits.Creator instead of the token's
	// entity. An orphan does not have the entity of its creator.
	OfCreator bool
}

// CountRules returns the number of inline rules.
func (l *Limits) CountRules() (n int) {
	for _, s := range l.Rules {
		n += len(s.Allow) + len(s.Deny)
	}
	return n
}

// Narrow returns l with the Rules, Generations and Addresses of by added. It ignores the ceilings
// of by.
func (l Limits) Narrow(by Limits) Limits {
	for _, s := range by.Rules {
		if !slices.ContainsFunc(l.Rules, s.equal) {
			l.Rules = append(slices.Clip(l.Rules), s)
		}
	}
	if by.Generations > 0 && (l.Generations == 0 || by.Generations < l.Generations) {
		l.Generations = by.Generations
	}
	l.Addresses = l.Addresses || by.Addresses
	return l
}

func (s RuleSet) equal(other RuleSet) bool {
	return slices.Equal(s.Allow, other.Allow) && slices.Equal(s.Deny, other.Deny)
}

// ForChild returns the limits that every token inherits from a creator with the limits l, however it
// is made. ok is false if l allows no further generation.
func (l Limits) ForChild() (child Limits, ok bool) {
	return Limits{Rules: l.Rules, Addresses: l.Addresses, Generations: max(0, l.Generations-1)}, l.Generations != 1
}

// Holder is the part of a token that decides its rights.
type Holder struct {
	Policies []string
	Entity   string
	Limits   PackedLimits
}

// Holder returns the part of r that decides its rights.
func (r *Record) Holder() Holder { return Holder{r.Policies, r.Login.Entity, r.Limits} }

// Below returns l with the ceilings of a token that derives its rights from creator. The token has a
// subset of the creator's policies, and the creator's entity or none. The creator adds no ceiling if
// the token has the same rights, so a chain of equal tokens stores nothing.
//
// A new ceiling never replaces an inherited one, although it has a subset of its policies: fewer
// policies can allow more, because a policy may deny.
func (l Limits) Below(creator Holder, policies []string, entity string) Limits {
	inherited := creator.Limits.Unpack()
	l.Ceilings, l.Creator = inherited.Ceilings, inherited.Creator
	if entity != creator.Entity || !slices.Equal(policies, creator.Policies) {
		l.Ceilings = append(l.Ceilings, Ceiling{Policies: creator.Policies})
	}
	if entity != creator.Entity {
		l.Creator = creator.Entity
		for i := range l.Ceilings {
			l.Ceilings[i].OfCreator = true
		}
	}
	return l
}

// PackWithinBounds is Pack, and refuses limits with too many ceilings or bytes.
func (l Limits) PackWithinBounds() (PackedLimits, error) {
	packed := l.Pack()
	if len(l.Ceilings) > MaxCeilings || len(packed) > MaxLimitsBytes {
		return "", refusal.New(refusal.TooManyCeilings, MaxCeilings, MaxLimitsBytes>>10)
	}
	return packed, nil
}
