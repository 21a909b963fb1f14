package core

import (
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
)

// Growth classifies what a command adds to the state, and thereby how far beyond a full budget the
// command is admitted. Each class above OrdinaryGrowth has one more step of reserve, which the
// classes below cannot use up.
type Growth uint8

const (
	// NoGrowth is always admitted.
	NoGrowth Growth = 0
	// OrdinaryGrowth adds a new object. A full budget refuses it.
	OrdinaryGrowth Growth = 1
	// keyGrowth remembers an idempotency key. Every holder can cause it.
	keyGrowth Growth = 2
	// RevocationGrowth remembers the idempotency key of a revocation.
	RevocationGrowth Growth = 3
	// UpkeepGrowth enlarges an existing object, so that policies and signing keys can still be
	// changed. It is also the class of holders that may revoke tokens, which are often programs; see
	// GrowthOfHolder.
	UpkeepGrowth Growth = 4
	// rescueGrowth lets an administrator make room.
	rescueGrowth Growth = 5
)

// replacing classifies a write that changes the size of one object. before is 0 for a new one.
func replacing(before, after int) Growth {
	switch {
	case after <= before:
		return NoGrowth
	case before > 0:
		return UpkeepGrowth
	}
	return OrdinaryGrowth
}

// growthInCluster classifies a command for the memory budget of the cluster. Only the root namespace
// gets the reserves above RevocationGrowth, because any team could write itself the policies that
// lead to these reserves.
func (m *Machine) growthInCluster(g Grower) Growth {
	growth := g.Growth(m)
	if growth <= RevocationGrowth || !m.Namespaces.limited {
		return growth
	}
	if _, isKey := g.(*Once); isKey {
		return RevocationGrowth
	}
	return OrdinaryGrowth
}

// GrowthOfHolder returns the class of reserve that a token may use to make room, which follows from
// its policies. The token belongs to the namespace of the request, and anyPolicy tests its policies.
func (m *Machine) GrowthOfHolder(anyPolicy func(match func(name string) bool) bool) Growth {
	if home := m.Namespaces.Acting(); home != namespace.Root {
		anyPolicy = policyKeys(home, anyPolicy)
	}
	return m.Rules.GrowthOfHolder(anyPolicy)
}

// GrowthOfHolder is Machine.GrowthOfHolder for a token of the root namespace.
func (r *Rules) GrowthOfHolder(anyPolicy func(match func(name string) bool) bool) Growth {
	switch {
	case anyPolicy(r.isAdministrative):
		return rescueGrowth
	case anyPolicy(r.revokesTokens):
		return UpkeepGrowth
	}
	return OrdinaryGrowth
}

// isAdministrative reports whether a policy is root or grants sudo below sys/.
func (r *Rules) isAdministrative(name string) bool {
	p, _ := r.Policy(name)
	return name == policy.Root || p.GrantsBelow(policy.Sudo, "sys/")
}

// revokesTokens reports whether a policy allows revoking the tokens of others.
func (r *Rules) revokesTokens(name string) bool {
	p, _ := r.Policy(name)
	return p.GrantsBelow(policy.Update, "auth/token/revoke")
}
