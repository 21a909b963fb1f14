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
	KindReturnRetained core.Kind = 731
)

var needsUndo = core.Since(core.UndoVersion, refusal.UndoUnsupported)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{
		new(BeginUndo), new(UndoStep), new(ReturnTokens), new(ReturnCustomer), new(FinishUndo), new(ReturnChildren),
		new(ReturnRetained),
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
