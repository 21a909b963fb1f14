package twin

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// orphanByMistake revokes a parent without its children. It returns false if no child lives.
func (w *twins) orphanByMistake() bool {
	children := slices.DeleteFunc(slices.Clone(w.tokens), func(t token.Record) bool {
		return t.Parent.IsZero() || !w.twin.Tokens().IsAlive(t.Hash, w.now) || new(w.twin.Tokens().Status(t.Parent, w.now)).Locked()
	})
	if len(children) == 0 {
		return false
	}
	parent, _ := w.twin.Lookup(pick(w, children...).Parent, w.now)
	c, err := fsm.NewForRequest(mistakeID, &fsm.RevokeOrphan{Target: fsm.Target{Accessor: parent.Accessor}})
	w.check(err)
	w.script = append(w.script, "MISTAKE revoke without children "+string(parent.Accessor))
	w.check(new(w.apply(w.mistaken, c)).Err())
	w.lost = append(w.lost, parent)
	for _, t := range w.tokens {
		if t.Parent == parent.Hash || w.isOrphaned(t.Parent) {
			w.orphaned = append(w.orphaned, t)
		}
	}
	return true
}

func (w *twins) isOrphaned(h token.Hash) bool {
	return slices.ContainsFunc(w.orphaned, func(t token.Record) bool { return t.Hash == h })
}

// dependsOnOrphaning reports a request that only one machine would carry out before the undo. An undo neither
// takes back what an orphan has done, nor sets a lock that a holder has failed to set.
func (w *twins) dependsOnOrphaning(c fsm.Command, s *subject) bool {
	escapes := func(h token.Hash) bool {
		mistaken, twin := w.mistaken.Tokens(), w.twin.Tokens()
		return w.isOrphaned(h) && mistaken.IsAlive(h, w.now) &&
			(!twin.IsAlive(h, w.now) || new(twin.Status(h, w.now)).Locked() != new(mistaken.Status(h, w.now)).Locked())
	}
	switch c.(type) {
	case *fsm.LockOwn:
		target, _ := w.mistaken.Lookup(s.old.Hash, w.now)
		return escapes(s.old.Parent) || w.isOrphaned(s.old.Hash) && target.Parent.IsZero()
	case *fsm.RevokeOwn:
		return escapes(s.old.Parent)
	case *fsm.CreateToken, *fsm.RenewToken, *fsm.RotateToken, *fsm.UseToken, *fsm.WriteCubbyhole, *fsm.RevokeOrphan:
		return escapes(s.old.Hash)
	}
	return false
}
