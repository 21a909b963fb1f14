package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

// heldChange is a later change that holds, listed or not. An earlier restore may have undone it, and
// it would then give an intruder a password back. Revocations and uses give no access, and are omitted.
type heldChange struct {
	name, request string
	caller        token.Accessor
	at            token.Instant
}

// undoRecord returns LastRestore.Undo for this restore.
func (rw *Rewind) undoRecord() string {
	return strings.Join(append([]string{"undo", rw.cfg.Before}, rw.cfg.Undo...), " ")
}

// noteEarlierRestore finds the changes so far that r has undone. A snapshot undoes all changes after it.
func (rw *Rewind) noteEarlierRestore(r LastRestore) {
	named := map[string]bool{}
	for name := range strings.FieldsSeq(r.Undo) {
		named[name] = true
	}
	rw.held = slices.DeleteFunc(rw.held, func(c heldChange) bool {
		undone := r.Undo == "" && c.at > r.Snapshot ||
			c.at >= r.Snapshot && (named[c.name] || named[c.request] || named[string(c.caller)])
		if undone && len(rw.later.HeldAgain) < maxLaterChanges {
			rw.later.HeldAgain = append(rw.later.HeldAgain, c.name)
		}
		return undone
	})
}

// DescribeHeldAgain returns the refusal for HeldAgain, "" if that is empty.
func (l *LaterChanges) DescribeHeldAgain() string {
	if len(l.HeldAgain) == 0 {
		return ""
	}
	return fmt.Sprintf("an earlier restore has undone changes that would hold again, such as the password of an "+
		"intruder. Undo them again, or accept that with -hold-again (hold_again=true): -undo=%s",
		strings.Join(l.HeldAgain, ","))
}
