package acl

import (
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// UndoPath lists the destructive requests, and the paths below it undo one. That amounts to root.
const UndoPath = "sys/grove/undo"

// ifNamed drops a grant of an undo whose pattern does not spell UndoPath out. The author of a rule for
// sys/grove/* has not meant to hand out root, and an upgrade must not do that for them.
func (m match) ifNamed(path string) match {
	if m.head <= len(UndoPath) && strings.HasPrefix(path, UndoPath+"/") && m.permission != nil && m.bits&policy.Deny == 0 {
		return match{}
	}
	return m
}
