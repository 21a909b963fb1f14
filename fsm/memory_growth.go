package fsm

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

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
	return name == policy.Root || r.grantsBelow(name, policy.Sudo, "sys/")
}

// revokesTokens reports whether a policy allows revoking the tokens of others.
func (r *Rules) revokesTokens(name string) bool {
	return r.grantsBelow(name, policy.Update, "auth/token/revoke")
}

// grantsBelow reports whether a policy has a rule with the capability for a path that starts with
// prefix. auth/token/revoke-self does not count, because every token may use it.
func (r *Rules) grantsBelow(name string, capability policy.Capability, prefix string) bool {
	p, _ := r.Policy(name)
	return slices.ContainsFunc(p.Rules, func(rule policy.Rule) bool {
		if rule.Capabilities&(capability|policy.Deny) != capability {
			return false
		}
		path := rule.Path
		if rule.Segments {
			path = fillWildcards(path, prefix)
		}
		return strings.HasPrefix(path, prefix) && !strings.HasPrefix(path, "auth/token/revoke-self") ||
			rule.Glob && strings.HasPrefix(prefix, path)
	})
}

// fillWildcards replaces the segments "+" of a pattern with the segments that prefix has there.
func fillWildcards(pattern, prefix string) string {
	wanted := strings.Split(prefix, "/")
	segments := strings.SplitN(pattern, "/", len(wanted)+1)
	for i := range min(len(segments), len(wanted)) {
		if segments[i] == "+" {
			segments[i] = wanted[i]
		}
	}
	return strings.Join(segments, "/")
}
