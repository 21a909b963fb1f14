package cli

import (
	"slices"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxUndoNotices bounds the IDs that one command prints.
const maxUndoNotices = 10

// undoNotices tells the user of any command how its destructive requests can be undone.
type undoNotices struct {
	offers func() []client.UndoOffer
	warned bool // that there is no archive
}

// confirmDestruction is confirm for a destructive request. It follows a dry run, whose response tells
// whether the cluster lacks an archive.
func (s *session) confirmDestruction(question string) bool {
	s.warnOfNoUndo()
	return s.confirm(question)
}

func (s *session) warnOfNoUndo() {
	if !s.undo.warned && slices.Contains(s.undo.offers(), client.UndoOffer{State: wire.UndoNoArchive}) {
		s.undo.warned = true
		s.warn("There is no undo, because this cluster has no archive.")
	}
}

// printUndoNotices ends each client command, also one that has failed after some of its requests. Scripts
// of a cluster without an archive get no notice, so their output stays that of Vault.
func (s *session) printUndoNotices() {
	if s.canConfirm() && !s.flags.Changed("dry-run") {
		s.warnOfNoUndo()
	}
	offers := s.undo.offers()
	for _, o := range offers[:min(len(offers), maxUndoNotices)] {
		switch id := output.SingleLine(o.Request); o.State {
		case wire.UndoAvailable:
			s.warn("To undo this, an administrator of the cluster runs: %s", s.rootCommand("undo "+id))
		case wire.UndoRestoreOnly:
			s.warn("`grove undo` does not take this back: reverse it by hand, "+
				"or ask an administrator to restore the cluster. The ID of the request is %s", id)
		}
	}
	if more := len(offers) - maxUndoNotices; more > 0 {
		s.warn("An administrator finds further requests (%d) with: %s", more, s.rootCommand("undo"))
	}
}
