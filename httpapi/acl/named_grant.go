package acl

import (
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// UndoPath lists the destructive requests, and the paths below it undo one. That amounts to root.
const UndoPath = "sys/grove/undo"

// namedPaths start the paths that only a pattern with the same start grants. The author of a rule for
// sys/grove/* has not meant to hand out power over root tokens, and an upgrade must not do that for them.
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

// ifNamed drops a grant of one of namedPaths whose pattern does not spell it out.
func (m match) ifNamed(path string) match {
	for _, start := range &namedPaths {
		onlyByWildcard := m.head < len(start) && strings.HasPrefix(path, start)
		if onlyByWildcard && m.permission != nil && m.bits&policy.Deny == 0 {
			return match{}
		}
	}
	return m
}
