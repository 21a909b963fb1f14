package acl

import (
	"cmp"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// UndoPath is the path that lists the destructive requests. A path below it undoes one of them, and
// that right amounts to root.
const UndoPath = "sys/grove/undo"

// namedPaths are the prefixes that a pattern must spell out to grant a path with that prefix. The
// author of a rule for sys/grove/* did not mean to hand out power over root tokens, and an upgrade
// that adds these routes must not do so either.
var namedPaths = [...]string{UndoPath + "/", "sys/grove/incidents/", "sys/grove/descendants"}

// OffersPath lists the offers of access. The right to write a path below it amounts to root.
const OffersPath = "sys/grove/access/offers"

// accessPaths are like namedPaths. They also hold for lists, with and without the final slash, and for a
// rule of a namespace above that of the request.
var accessPaths = [...]string{
	"sys/grove/access/holders", OffersPath, "sys/grove/access/request/", "sys/grove/access/approve/",
	"sys/grove/oauth2/resources",
}

// NamedStart returns the start that a pattern must spell out to grant a path, or "" if any pattern may.
func NamedStart(path string) string {
	return cmp.Or(startAmong(namedPaths[:], path), startAmong(accessPaths[:], path))
}

// IsAccessPath reports whether path has a named start of access reviews, approvals or consents. A rule for
// such a path usually names one object.
func IsAccessPath(path string) bool { return startAmong(accessPaths[:], path) != "" }

func startAmong(starts []string, path string) string {
	for _, start := range starts {
		if strings.HasPrefix(path, start) {
			return start
		}
	}
	return ""
}

// ifNamed returns m, or no match if path has a named start and the pattern of m does not spell it out.
// A deny always stays.
func (a *ACL) ifNamed(m match, path string, list bool) match {
	inNamespace := path[min(a.namespaceEnd, len(path)):]
	if !strings.HasPrefix(inNamespace, "sys/grove/") || m.permission == nil || m.bits&policy.Deny != 0 {
		return m
	}
	start := startAmong(accessPaths[:], inNamespace)
	if start == "" && !list {
		start = startAmong(namedPaths[:], path)
	}
	spellsOut := m.head >= a.namespaceEnd+len(start)
	if a.namespaceEnd > 0 { // a wildcard may stand for the namespace
		spellsOut = strings.Contains(m.text, "/"+start)
	}
	if start != "" && !spellsOut {
		return match{}
	}
	return m
}
