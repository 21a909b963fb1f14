package request

import (
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// HidesGroups reports whether other systems must not see the groups of a token, because only some
// policies grant to it. A system that decides by groups would grant it more.
func HidesGroups(rec *token.Record) bool {
	return rec.Login.NamedOnly || len(rec.Constraints.Scope()) > 0
}

// WithinScope returns the policies that a sorted scope names. An empty scope names all of them.
func WithinScope(policies, scope []string) []string {
	within, _ := splitByScope(policies, scope)
	return within
}

func splitByScope(policies, scope []string) (within, outside []string) {
	if len(scope) == 0 {
		return policies, nil
	}
	for _, name := range policies {
		if _, found := slices.BinarySearch(scope, name); found {
			within = append(within, name)
		} else {
			outside = append(outside, name)
		}
	}
	return within, outside
}
