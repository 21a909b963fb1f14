package filter

import (
	"errors"
	"slices"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Owners decides the conditions on Owner and Group. A token stores only the ID of its entity, so
// their results follow the present names, merges and memberships.
type Owners interface {
	// IsOwner reports whether the ID that a token stores stands for the entity with that name or ID.
	IsOwner(entity, owner string) bool
	// InGroup reports whether it stands for a member of the group with that name or ID, or of one of
	// its subgroups. An empty group means any group. The pin amends the memberships.
	InGroup(entity string, pin token.Pin, group string) bool
}

// LenientOwners makes filters decide as the nodes of release 0.5.0 do: a negated condition exempts a
// token if it exempts one of the token's entities.
type LenientOwners struct{ Owners }

// ReadsOwners reports whether the filter has a condition on Owner, Group or Issuer.
func (f *Filter) ReadsOwners() bool { return f.Uses(Owner) || f.Uses(Group) || f.Uses(Issuer) }

// ReadsOwners reports whether the field is Owner, Group or Issuer.
func (c *Condition) ReadsOwners() bool {
	return c.Field == Owner || c.Field == Group || c.Field == Issuer
}

// IsHereditary reports whether all descendants of a matching token match too, whatever their
// creators choose.
func (f *Filter) IsHereditary() bool {
	return !f.Empty() && !slices.ContainsFunc(f.conditions, func(c *Condition) bool {
		return !c.testsOwner && (!c.ReadsOwners() || c.Value == "" || f.Negates(c))
	})
}

// MatchesDescendants is IsHereditary, but also accepts conditions on ancestors, as in
// `accessor == "A" or ancestor == "A"`. Unlike an owner, an ancestor does not pass to an orphan.
func (f *Filter) MatchesDescendants() bool {
	return !f.Empty() && !slices.ContainsFunc(f.conditions, func(c *Condition) bool {
		switch {
		case c.testsOwner:
			return false
		case c.Value == "" || f.Negates(c):
			return true
		case c.Field == Accessor && c.Operator == Equal:
			return !f.Holds(func(other *Condition) bool { return other.Field == Ancestor && other.Value == c.Value })
		}
		return c.Field != Ancestor && !c.ReadsOwners()
	})
}

// compileOwner is compile for Owner and Group. "is empty" becomes the negation of a condition
// without a value, which any owner or group satisfies.
func (c *Condition) compileOwner() (negated bool, err error) {
	switch negated = c.Operator == IsEmpty; {
	case c.dialect == Original:
		return false, errors.New("this field needs the current dialect")
	case !negated && c.Value == "":
		return false, errors.New(`want a name or an ID; "is empty" selects tokens without one`)
	}
	c.Operator = Equal
	return negated, nil
}

// MatchLogin tests a condition that ReadsOwners. A token that was made for another entity also
// counts as a token of its creators, so that no holder can create a child that escapes a lock: one of
// its entities suffices to select it, and all are needed to exempt it.
//
// Only the groups that grant to a pinned login exempt it from a filter, and not those of other logins.
func (c *Condition) MatchLogin(owners Owners, login token.Login) bool {
	return c.MatchLoginAt(owners, login, namespace.Table{}, "")
}

// MatchLoginAt is MatchLogin for the token with a source path; see NamesLocalOwner.
func (c *Condition) MatchLoginAt(owners Owners, login token.Login, namespaces namespace.Table, sourcePath string) bool {
	if c.Field == Issuer {
		login = token.Login{Creators: login.Issuers}
	}
	_, lenient := owners.(LenientOwners)
	needsAll := c.excludes && c.Value != "" && login.Creators != "" && !lenient
	for entity := range login.Entities {
		matches := func(value string) bool { return c.matchEntity(owners, entity, value, login.Proof) }
		if c.anyOwnerKey(namespaces, sourcePath, matches) != needsAll {
			return !needsAll
		}
	}
	return needsAll
}

func (c *Condition) matchEntity(owners Owners, entity, value string, proof token.PackedProof) bool {
	if c.Field == Group {
		return owners.InGroup(entity, proof.Pin(c.excludes), value)
	}
	return value == "" || value == entity || owners.IsOwner(entity, value)
}
