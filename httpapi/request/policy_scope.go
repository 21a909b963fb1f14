package request

import "slices"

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
