package acl

import (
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

// NamedStart returns the start that a pattern must spell out to grant a path, or "" if any pattern may.
func NamedStart(path string) string {
	for _, start := range &namedPaths {
		if strings.HasPrefix(path, start) {
			return start
		}
	}
	return ""
}

// ifNamed returns m, or no match if path starts with one of namedPaths and the pattern of m does
// not spell that prefix out. A deny always stays.
func (m match) ifNamed(path string) match {
	for _, start := range &namedPaths {
		onlyByWildcard := m.head < len(start) && strings.HasPrefix(path, start)
		if onlyByWildcard && m.permission != nil && m.bits&policy.Deny == 0 {
			return match{}
		}
	}
	return m
}
