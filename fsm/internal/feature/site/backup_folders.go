package site

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
)

// ScheduleFoldersVersion is the cluster version from which a schedule recognizes its folders.
const ScheduleFoldersVersion = 9

// MaxScheduleFolders is the largest number of folders that a schedule remembers.
const MaxScheduleFolders = 64

// ScheduleFolder is a folder that a schedule recognizes by its snapshots. One path can lead to another
// folder on each node. The CBOR keys are on disk: never reuse one.
type ScheduleFolder struct {
	// Node has last changed this record. Unless the folder is Shared, the record applies only to that node.
	Node string `cbor:"1,keyasint"`
	// Shared reports that the folder is in a bucket, or that a second node has seen it. Every leader must then find it.
	Shared bool `cbor:"2,keyasint,omitempty"`
	// Newest is the log index of the newest snapshot that is known to be in the folder.
	Newest uint64 `cbor:"3,keyasint"`
	// MissingSince is the log index at which Node stopped finding the folder, or 0.
	MissingSince uint64 `cbor:"4,keyasint,omitempty"`
	// Returned is the log index at which the folder was last found again, or 0. The snapshots between Newest and
	// that index may lie in another folder.
	Returned uint64 `cbor:"5,keyasint,omitempty"`
}

// Folders returns those in which the schedule has saved since it was written. Callers must not modify the list.
func (s *Schedule) Folders() []ScheduleFolder {
	if s.FolderList == nil {
		return nil
	}
	return *s.FolderList
}

// FolderProblem describes a folder of the schedule that is gone or is another one. It is "" if there is none.
func (s *Schedule) FolderProblem() string {
	i := slices.IndexFunc(s.Folders(), func(f ScheduleFolder) bool { return f.MissingSince != 0 })
	if i < 0 {
		return ""
	}
	folder := s.PathPrefix
	if s.S3 != nil {
		folder = "s3://" + s.S3.Bucket + "/" + folder
	}
	return fmt.Sprintf("the folder %s is gone or is another one: node %s does not find the snapshot with index %d there",
		folder, s.Folders()[i].Node, s.Folders()[i].Newest)
}

// RecordFolders replaces the folders that a schedule recognizes. The result is Stale unless the schedule
// has that FolderRevision.
type RecordFolders struct {
	Name     string           `cbor:"1,keyasint"`
	Revision uint64           `cbor:"2,keyasint,omitempty"`
	Folders  []ScheduleFolder `cbor:"3,keyasint,omitempty"`
}

func (*RecordFolders) Kind() core.Kind                      { return KindRecordFolders }
func (*RecordFolders) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*RecordFolders) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }

func (*RecordFolders) Needs() core.Requirement {
	return core.Since(ScheduleFoldersVersion, refusal.ScheduleFoldersUnsupported)
}

func (c *RecordFolders) Conflicts(m *core.Machine) bool {
	s, ok := Of(m).schedules[c.Name]
	return ok && s.FolderRevision != c.Revision
}

func (c *RecordFolders) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	s, ok := Of(m).schedules[c.Name]
	if !ok {
		return core.Refuse(core.NotFound, refusal.ScheduleNotFound, c.Name)
	}
	savedElsewhere := slices.ContainsFunc(s.Folders(), func(f ScheduleFolder) bool {
		return f.MissingSince != 0 && s.Good.Index > f.Newest
	})
	if s.FolderList, s.FolderRevision = nil, c.Revision+1; len(c.Folders) > 0 {
		s.FolderList = new(c.Folders[max(0, len(c.Folders)-MaxScheduleFolders):])
	}
	if savedElsewhere && s.FolderProblem() == "" { // the folder is back, and lacks the last snapshot
		s.makeDue()
	}
	Of(m).schedules[c.Name] = s
	return core.Result{}
}
