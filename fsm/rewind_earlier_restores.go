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

// noteEarlierRestore finds the changes so far that r has undone. A snapshot undoes all changes after
// it. So may a restore to an earlier moment, which lacked their objects.
func (rw *Rewind) noteEarlierRestore(r LastRestore) {
	named := map[string]bool{}
	for name := range strings.FieldsSeq(r.Undo) {
		named[name] = true
	}
	l, wentFurther := &rw.later, r.Snapshot < rw.moment.at
	l.HasUndone = l.HasUndone || wentFurther && len(named) > 1
	rw.held = slices.DeleteFunc(rw.held, func(c heldChange) bool {
		undone := (r.Undo == "" || wentFurther) && c.at > r.Snapshot ||
			c.at >= r.Snapshot && (named[c.name] || named[c.request] || named[string(c.caller)])
		if !undone {
			return false
		}
		if l.HeldAgainCount++; len(l.HeldAgain) < maxLaterChanges {
			l.HeldAgain = append(l.HeldAgain, c.name)
		}
		return true
	})
}

// DescribeHeldAgain returns the risks that only ArchiveRestore.HoldAgain accepts, "" if there is none.
func (l *LaterChanges) DescribeHeldAgain() string {
	var risks []string
	if l.HasUndone {
		risks = append(risks, "the moment itself may contain changes that an earlier restore has undone")
	}
	if l.HeldAgainCount > 0 {
		risks = append(risks, fmt.Sprintf("an earlier restore has undone later changes that would hold again (%d, of which "+
			"this undoes %d again: -undo=%s)", l.HeldAgainCount, len(l.HeldAgain), strings.Join(l.HeldAgain, ",")))
	}
	if len(risks) == 0 {
		return ""
	}
	return strings.Join(risks, ", and ") + ". Such a change may be the password of an intruder, so the restore is " +
		"refused without -hold-again (hold_again=true)"
}
