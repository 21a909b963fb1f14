// Package site keeps what operates a cluster: its archive and role, its backups, the keys that open its
// state, and the checkpoints of its replicas. A restore takes none of this from the snapshot.
//
// # Decisions
//
// After a demotion, Apply refuses the commands of clients, so a switchover loses nothing
// (archive.go). A cluster that drained its requests instead could acknowledge a delayed write after
// the end of the archive.
package site

import "github.com/tokengrove/grove/fsm/internal/core"

// The kinds of the commands; see core.Kind.
const (
	KindCheckpoint        core.Kind = 70
	KindConfirmCheckpoint core.Kind = 71
	KindPutSchedule       core.Kind = 72
	KindDeleteSchedule    core.Kind = 73
	KindRecordSnapshot    core.Kind = 74
	KindRecordFolders     core.Kind = 75
	KindRotateSealKey     core.Kind = 220
	KindPutWrappedSealKey core.Kind = 221
	KindPutUnsealKeys     core.Kind = 285
	KindAdoptUnsealKeys   core.Kind = 286
	KindPutArchive        core.Kind = 480
	KindScheduleDrills    core.Kind = 493
	KindRecordDrill       core.Kind = 494
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{
		new(Checkpoint), new(ConfirmCheckpoint), new(PutSchedule), new(DeleteSchedule), new(RecordSnapshot),
		new(RotateSealKey), new(PutWrappedSealKey), new(PutUnsealKeys), new(AdoptUnsealKeys),
		new(PutArchive), new(ScheduleDrills), new(RecordDrill), new(RecordFolders),
	},
	Areas: func() []core.Area { return []core.Area{new(Maintenance), new(unsealArea)} },
	AddHooks: func(h *core.Hooks) {
		h.AdmitProposal = append(h.AdmitProposal, admitInRole)
		h.Restoring = append(h.Restoring, endSiteRoots)
	},
}
