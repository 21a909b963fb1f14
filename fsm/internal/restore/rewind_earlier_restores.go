package restore

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/core"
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
	return rw.undoRecordStart() + strings.Join(rw.Config.Undo, " ")
}

func (rw *Rewind) undoRecordStart() string { return "undo " + rw.Config.Before + " " }

// mayReturnAfter reports whether r may have dropped a change that the copy has. Unless r has restored
// the same moment, it may have dropped any change after its state, whose object it lacked.
func (rw *Rewind) mayReturnAfter(r core.LastRestore) bool {
	ofMoment := r.Undo != ""
	if r.Snapshot == rw.moment.At && ofMoment { // the moments before the requests of an entry have its time
		return !strings.HasPrefix(r.Undo, rw.undoRecordStart())
	}
	return r.Snapshot < rw.moment.At ||
		slices.ContainsFunc(rw.held, func(c heldChange) bool { return c.at > r.Snapshot || ofMoment && c.at == r.Snapshot })
}

// noteEarlierRestore finds the changes so far that r has undone by name.
func (rw *Rewind) noteEarlierRestore(r core.LastRestore) {
	named := map[string]bool{}
	for name := range strings.FieldsSeq(r.Undo) {
		named[name] = true
	}
	l := &rw.later
	l.MayReturn = l.MayReturn || rw.mayReturnAfter(r)
	rw.held = slices.DeleteFunc(rw.held, func(c heldChange) bool {
		if c.at < r.Snapshot || !named[c.name] && !named[c.request] && !named[string(c.caller)] {
			return false
		}
		if l.HeldAgainCount++; len(l.HeldAgain) < MaxLaterChanges {
			l.HeldAgain = append(l.HeldAgain, c.name)
		}
		return true
	})
}

// DescribeHeldAgain returns the risks that only ArchiveRestore.HoldAgain accepts, "" if there is none.
func (l *LaterChanges) DescribeHeldAgain() (text string) {
	if l.HeldAgainCount > 0 {
		text = fmt.Sprintf("an earlier restore undid changes that this one would apply again (%d): repeat the earlier -undo, "+
			"or undo the first %d with -undo=%s; ", l.HeldAgainCount, len(l.HeldAgain), strings.Join(l.HeldAgain, ","))
	}
	if l.MayReturn {
		text += "an earlier restore may have dropped changes that would return: check all lists of a dry run; "
	}
	if text == "" {
		return ""
	}
	return text + "such a change may be the password of an intruder, so the restore is refused without " +
		"-hold-again (hold_again=true)"
}
