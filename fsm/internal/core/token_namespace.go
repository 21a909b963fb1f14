package core

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// CheckCreationBelow returns a refusal unless a creator may create a token in a namespace below its
// own. The creator needs sudo (elevated), and must have neither limits nor a scope. Inline rules,
// ceilings and scopes name the paths and policies of the creator's namespace, so they could not
// restrict the new token.
func CheckCreationBelow(elevated bool, limits token.PackedLimits, constraints token.PackedConstraints) error {
	switch {
	case !elevated:
		return refusal.New(refusal.CreationBelowNeedsSudo)
	case limits != "" || constraints.Scopes() != nil:
		return refusal.New(refusal.CreationBelowWithLimits)
	}
	return nil
}

// checkNamespace returns a refusal and false if the namespace of a new token does not allow it.
func (ts *Tokens) checkNamespace(c *CreateToken, caller forest.Ref) (r Result, ok bool) {
	home := c.Token.Namespace()
	if home == namespace.Root {
		return r, true
	}
	if c.Token.HasPolicy(policy.Root) {
		return Refuse(Invalid, refusal.RootPolicyInNamespace), false
	}
	if creator := ts.Forest.Token(caller); caller != 0 && namespace.Of(creator.Path()) != home {
		if err := CheckCreationBelow(c.Elevated, creator.Limits(), creator.Constraints()); err != nil {
			return RefuseFor(Invalid, err), false
		}
	}
	return r, true
}

// HolderIsWithin reports whether the holder of the lock l belongs to the namespace outer or to one
// below it. A holder that is no longer stored counts as belonging to the root namespace.
func (m *Machine) HolderIsWithin(l *HolderLock, outer namespace.ID) bool {
	var key string
	if ref := m.Tokens.Forest.FindAccessor(l.Holder); ref != 0 {
		key = m.Tokens.Forest.Token(ref).Path()
	} else if e, stored := m.Identities().OfToken(l.Entity); stored {
		key = e.Name
	}
	return outer.Prefix() == "" || m.Namespaces.Table.Reaches(outer, namespace.Of(key))
}

// policyKeys wraps anyName, which searches the policy names of a token of the namespace home. The
// result passes the key of each name to match, instead of the name; see namespace.ID.Key.
func policyKeys(home namespace.ID, anyName func(match func(string) bool) bool) func(match func(string) bool) bool {
	return func(match func(string) bool) bool {
		return anyName(func(name string) bool { return match(home.Key(name)) })
	}
}
