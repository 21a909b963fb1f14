// Package recovery brings objects back from an earlier state, as ordinary bounded log entries. A recovery
// takes one object from a moment. An undo takes all that one request has ended, except for tokens.
//
// # Contract
//
// The commands carry their content, because only their proposer has read the archive. Content that exceeds
// one command and must appear at once is collected in a stage first; see Stages. No command of an undo
// replaces what its proposer has not seen.
//
// The files undo*.go only plan. They run on the private machines of a Rewind, except for EndedNames.
//
// # Decisions
//
// A large mount is staged in steps that digests chain together (stages.go). Logins therefore never
// see a part of the mount, and any node can continue the steps.
//
// A mount with protected keys is the one object that returns without an archive, because the state retains it
// (retain*.go). It has an area of its own, so no code that walks the mounts must learn to skip it.
package recovery

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/refusal"
)

// The kinds of the commands; see core.Kind.
const (
	KindRecoverPolicy   core.Kind = 490
	KindRecoverMount    core.Kind = 492
	KindStageContent    core.Kind = 510
	KindReturnGroups    core.Kind = 511
	KindReturnMount     core.Kind = 512
	KindReturnEntries   core.Kind = 513
	KindRecordMiss      core.Kind = 519
	KindReturnNamespace core.Kind = 663
	KindOpenNamespace   core.Kind = 664
	KindEraseRetained   core.Kind = 730
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{
		new(RecoverPolicy), new(RecoverMount), new(StageContent), new(ReturnGroups), new(ReturnMount), new(ReturnEntries),
		new(RecordMiss), new(ReturnNamespace), new(OpenNamespace), new(EraseRetained),
	},
	Areas: func() []core.Area { return []core.Area{new(Stages), new(Retained)} },
	AddHooks: func(h *core.Hooks) {
		h.MountLeft = append(h.MountLeft, func(m *core.Machine, mt mount.Mount, _ string) { stagesOf(m).remove(mt.UUID) })
		h.RetainMount = append(h.RetainMount, retainMount)
		h.RetainNamespace = append(h.RetainNamespace, retainNamespace)
		h.BeforeLaterCommand = append(h.BeforeLaterCommand, noteDisabling)
		h.BeforeLaterCommand = append(h.BeforeLaterCommand, beforeCommand)
		h.AfterLaterCommand = append(h.AfterLaterCommand, afterCommand)
	},
}

var needsUndo = core.Since(core.UndoVersion, refusal.RecoveryUnsupported)
