package acl

import (
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// AppendMatchingPolicies appends the names of the token's own policies that have a rule that
// matches path, with or without a final slash. It ignores templates, so any other policy can grant
// something on path only through the values of an identity. The names are unsorted and may repeat.
func (a *ACL) AppendMatchingPolicies(names []string, path string) []string {
	if a.root {
		names = append(names, policy.Root)
	}
	path = strings.TrimLeft(a.ruled(path), "/")
	other, hasSlash := strings.CutSuffix(path, "/")
	if !hasSlash {
		other += "/"
	}
	for _, l := range a.layers {
		names = l.appendMatchingPolicies(l.appendMatchingPolicies(names, path), other)
	}
	return names
}

func (l *layer) appendMatchingPolicies(names []string, path string) []string {
	if p := l.exact[path]; p != nil {
		names = append(names, p.policies...)
	}
	for head := l.wild.walk(path).head; head >= 0; head = l.wild[head].shorterPrefix {
		for i := range l.wild[head].patterns {
			if p := &l.wild[head].patterns[i]; p.matches(path) {
				names = append(names, p.policies...)
			}
		}
	}
	return names
}
