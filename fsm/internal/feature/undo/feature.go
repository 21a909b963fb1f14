// Package undo copies what one request has ended from the log into the present state (P21).
//
// Contract: a thing returns as it was just before the request, and is subject to everything present. It
// stays away if it has expired, if a later command would have ended it too, or if its name is taken.
//
// An Undo runs on one node, beside its replica. Its restore.Rewind keeps the lost things in a copy of the
// earlier state, and repeats the later commands there. That copy alone decides what may return. The log
// grows meanwhile, so the Undo works in rounds:
//
//	BeginUndo       opens the Watch, in which every replica notes the names that commands end
//	catch up, plan  the rewind reaches an index after that entry
//	steps           Apply puts off each thing that the Watch has seen since that index
//
// The next round judges the things that were put off. The Watch may therefore suspect too much, but
// never too little. An abandoned undo leaves only a Watch, which expires.
package undo

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/refusal"
)

// The kinds of the commands; see core.Kind.
const (
	KindBeginUndo      core.Kind = 500
	KindUndoStep       core.Kind = 501
	KindReturnTokens   core.Kind = 502
	KindReturnCustomer core.Kind = 503
	KindFinishUndo     core.Kind = 504
	KindReturnChildren core.Kind = 570
)

var needsUndo = core.Since(core.UndoVersion, refusal.UndoUnsupported)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{
		new(BeginUndo), new(UndoStep), new(ReturnTokens), new(ReturnCustomer), new(FinishUndo), new(ReturnChildren),
	},
	Areas: func() []core.Area { return []core.Area{new(Watch), new(UndoneRequests)} },
	AddHooks: func(h *core.Hooks) {
		h.AdmitProposal = append(h.AdmitProposal, repeatOvertaken)
		h.BeforeCommand = append(h.BeforeCommand, watchCommand)
		h.RevokingMatches = append(h.RevokingMatches, watchMatches)
		h.BeforeLaterCommand = append(h.BeforeLaterCommand, func(p core.Past, c core.Command) {
			restore.PartOf[losses](p).beforeCommand(c)
		})
		h.AfterLaterCommand = append(h.AfterLaterCommand, func(p core.Past, c core.Command, r *core.Result) {
			restore.PartOf[losses](p).afterCommand(c, r)
		})
	},
}
