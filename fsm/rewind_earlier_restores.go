package fsm

import (
	"fmt"
	"slices"
	"strings"
)

// earlierRestore is a restore after the moment of a Rewind. The changes that it has undone are in the
// log before it, and would hold again. That may give an intruder a password back. A revocation that
// holds again gives no access, so it does not count.
type earlierRestore struct {
	LastRestore
	listed int // the number of listed changes before it
}

// undoneNames returns LastRestore.Undone for this restore.
func (rw *Rewind) undoneNames() string {
	names := []string{"undone:"}
	for _, c := range rw.later.Listed {
		if c.Undone && c.Kind != LaterRevocation {
			names = append(names, c.Name)
		}
	}
	if len(names) > maxLaterChanges { // the list may lack some
		return ""
	}
	return strings.Join(names, " ")
}

// findHeldAgain returns the names of the changes that hold although an earlier restore has undone them.
// A restore without a record may have undone all changes after its state, which possibly lists.
func (rw *Rewind) findHeldAgain() (names []string, possibly restoreChanges) {
	undone := map[string]bool{}
	for _, r := range rw.restores {
		for name := range strings.FieldsSeq(r.Undone) {
			undone[name] = true
		}
	}
	for i, c := range rw.later.Listed {
		mayHaveUndone := func(r earlierRestore) bool { return r.Undone == "" && i < r.listed && c.At >= r.Snapshot }
		switch {
		case c.Undone || c.Kind == LaterRevocation:
		case undone[c.Name]:
			names = append(names, c.Name)
		case slices.ContainsFunc(rw.restores, mayHaveUndone):
			possibly.add("earlier_restore", RestoreReverts,
				fmt.Sprintf("(the %s of %s holds again, unless you add -undo=%s)", c.Kind, c.Target, c.Name))
		}
	}
	return names, possibly
}

// DescribeHeldAgain returns the refusal for HeldAgain, "" if it is empty.
func (l *LaterChanges) DescribeHeldAgain() string {
	if len(l.HeldAgain) == 0 {
		return ""
	}
	return fmt.Sprintf("an earlier restore has undone changes that would hold again, such as the password of an "+
		"intruder: repeat its -undo, or add -undo=%s", strings.Join(l.HeldAgain, ","))
}
