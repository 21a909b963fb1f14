package fsm

import "github.com/tokengrove/grove/fsm/policy"

// growth classifies what a command adds to the state, and so how long a full budget admits it. Each
// class above ordinaryGrowth has one more step of reserve, which the classes below cannot use up.
type growth uint8

const (
	// noGrowth is always admitted.
	noGrowth growth = 0
	// ordinaryGrowth adds a new object. A full budget refuses it.
	ordinaryGrowth growth = 1
	// keyGrowth remembers an idempotency key. Every holder can cause it.
	keyGrowth growth = 2
	// revocationGrowth remembers the idempotency key of a revocation.
	revocationGrowth growth = 3
	// upkeepGrowth enlarges an existing object, so that policies and signing keys can still be
	// changed. It also admits users that may revoke tokens, which are often programs.
	upkeepGrowth growth = 4
	// rescueGrowth lets an administrator make room.
	rescueGrowth growth = 5
)

// replacing classifies a write that changes the size of one object. before is 0 for a new one.
func replacing(before, after int) growth {
	switch {
	case after <= before:
		return noGrowth
	case before > 0:
		return upkeepGrowth
	}
	return ordinaryGrowth
}

// growthOfHolder returns the reserve that the policies of a token give it for making room.
func (r *Rules) growthOfHolder(anyPolicy func(match func(name string) bool) bool) growth {
	switch {
	case anyPolicy(r.isAdministrative):
		return rescueGrowth
	case anyPolicy(r.revokesTokens):
		return upkeepGrowth
	}
	return ordinaryGrowth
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
