package filter

import (
	"errors"
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// Owners decides the conditions on Owner and Group. A token stores only the ID of its entity, so
// their results follow the present names, merges and memberships.
type Owners interface {
	// IsOwner reports whether the ID that a token stores stands for the entity with that name or ID.
	IsOwner(entity, owner string) bool
	// InGroup reports whether it stands for a member of the group with that name or ID, or of one of
	// its subgroups. An empty group means any group.
	InGroup(entity, group string) bool
}

// ReadsOwners reports whether the filter has a condition on Owner or Group.
func (f *Filter) ReadsOwners() bool { return f.Uses(Owner) || f.Uses(Group) }

// ReadsOwners reports whether the field is Owner or Group.
func (c *Condition) ReadsOwners() bool { return c.Field == Owner || c.Field == Group }

// IsHereditary reports whether all descendants of a matching token match too, whatever their
// creators choose.
func (f *Filter) IsHereditary() bool {
	return !f.Empty() && !slices.ContainsFunc(f.conditions, func(c *Condition) bool {
		return !c.ReadsOwners() || c.Value == "" || f.Negates(c)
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

// MatchLogin tests a condition on Owner or Group. A token that was made for another entity also
// counts as a token of its creators, so that no holder can create a child that escapes a lock.
func (c *Condition) MatchLogin(owners Owners, login token.Login) bool {
	for entity := range login.Entities {
		if c.Field == Owner && (c.Value == "" || c.Value == entity || owners.IsOwner(entity, c.Value)) ||
			c.Field == Group && owners.InGroup(entity, c.Value) {
			return true
		}
	}
	return false
}
