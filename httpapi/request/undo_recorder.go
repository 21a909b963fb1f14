package request

import (
	"cmp"
	"encoding/binary"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/wire"
)

// UndoRecorder keeps what an undo must know of a request: what the request has ended, and what it has
// tried to end in vain. It also decides what the response says about undoing the request.
type UndoRecorder struct {
	rq *Context
	*undoState
}

// undoState holds the findings of the UndoRecorder.
type undoState struct {
	miss               *fsm.RecordMiss // see NoteMiss
	offer              wire.UndoState  // "" unless the request has ended something
	archivedRevocation bool            // see NoteArchivedRevocation
}

// Undo returns the UndoRecorder of the request.
func (rq *Context) Undo() UndoRecorder { return UndoRecorder{rq, &rq.undo} }

// NoteMiss records the target that a handler was to end but has not found, for a route whose path
// does not name the target. RecordMiss later writes the note to the log. A nil miss drops an earlier
// note.
func (u UndoRecorder) NoteMiss(miss *fsm.RecordMiss) { u.miss = miss }

// NoteArchivedRevocation marks the request as a revocation that is recorded in the archive, even if
// it has ended no token. The undo of an earlier request does not bring the targets of this revocation
// back.
func (u UndoRecorder) NoteArchivedRevocation() { u.archivedRevocation = true }

// IsArchivedRevocation reports whether the request has the mark of NoteArchivedRevocation.
func (u UndoRecorder) IsArchivedRevocation() bool { return u.archivedRevocation }

// Offer tells how the request can be undone. It is "" unless the request has ended something.
func (u UndoRecorder) Offer() wire.UndoState { return u.offer }

// decideOffer decides the Offer after the proposed command c has succeeded.
func (u UndoRecorder) decideOffer(c fsm.Command, d destruction, r *fsm.Result) {
	rq := u.rq
	named, _ := c.(*fsm.ForRequest)
	inJournal := named != nil && named.Note != nil
	revokes := d.subject == fsm.EndsTokens
	switch {
	case d.subject == 0, r.Code != 0:
		return
	case !rq.HasToken(): // a stranger must not learn whether a reported key was alive
		return
	}
	if revokes && inJournal {
		u.archivedRevocation = true
	}
	switch {
	case revokes && r.Count == 0:
	case d.subject == fsm.EndsMount && r.Granted > 0:
		u.offer = wire.UndoAvailable
	case inJournal:
		u.offer = UndoStateOf(d.subject)
	case d.subject != fsm.EndsCaller && d.subject != fsm.EndsRuleVersion && !rq.Node.Archives():
		u.offer = wire.UndoNoArchive
	}
}

// OfferAgain decides the Offer for the repeat of a request with an idempotency key.
func (u UndoRecorder) OfferAgain() {
	rq := u.rq
	var journal fsm.Journal
	var retained fsm.Retained
	rq.Node.cluster().View(func(v fsm.ClusterView) { journal, retained = v.Journal(), v.Retained() })
	if e, ok := journal.Find(rq.ID()); ok {
		u.offer = UndoStateOf(e.Note.Subject)
	} else if rq.Op == acl.Delete && retained.Has(rq.ID(), rq.State.Now) {
		u.offer = wire.UndoAvailable
	}
}

// Retention returns the field of a command that makes the cluster retain the protected keys that it ends. It
// is nil while a node of an earlier release may run.
func (u UndoRecorder) Retention() *fsm.Retention {
	if !u.rq.Node.SupportsVersion(fsm.RetentionVersion) {
		return nil
	}
	return fsm.NewRetention(u.rq.ID(), u.rq.Node.Engines.Layouts)
}

// adviseOfRetained returns a further remedy for a lack of memory in the namespace with that path, or "".
func (n *Node) adviseOfRetained(path string) string {
	var retained fsm.Retained
	n.cluster().View(func(v fsm.ClusterView) { retained = v.Retained() })
	if !retained.HasBelow(path) {
		return ""
	}
	return ". Disabled mounts with keys count for seven days: an administrator of the cluster lists them with " +
		"`grove undo -retained`, and frees their memory with `grove undo -erase ID`"
}

// maxNotedText is the length to which a text is cut before its tokens are masked, to bound that work.
// A token that the cut splits is not masked. It does not reach the journal, which keeps only a much
// shorter start of the text.
const maxNotedText = 4 << 10

// journalNote describes a destructive request for the journal, without the tokens in its texts.
func (u UndoRecorder) journalNote(d destruction) *fsm.RequestNote {
	rq := u.rq
	mask := func(text string) string {
		return strings.ToValidUTF8(rq.Node.MaskTokens(rq, text[:min(len(text), maxNotedText)]), "")
	}
	note := &fsm.RequestNote{
		Subject: d.subject, Action: strings.TrimSpace(d.verb + " " + mask(d.target)),
		Caller: rq.Caller.Accessor, CallerName: mask(rq.Caller.DisplayName),
	}
	if rq.HasToken() {
		share := rq.Pacer().Share()
		holder := cmp.Or(share.Entity, share.Tree)
		note.Holder = binary.BigEndian.Uint64(holder[:])
		note.Sudo = share.Sudo
	}
	return note
}
