package site

import (
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Schedule configures automatic snapshots and records their results.
type Schedule struct {
	Name       string        `cbor:"1,keyasint"`
	Interval   time.Duration `cbor:"2,keyasint"`
	Retain     uint32        `cbor:"3,keyasint"`
	PathPrefix string        `cbor:"4,keyasint"`
	FilePrefix string        `cbor:"5,keyasint"`
	MaxSpace   uint64        `cbor:"6,keyasint,omitempty"` // in bytes; 0: unlimited
	Last       SnapshotRun   `cbor:"7,keyasint,omitzero"`  // latest attempt
	Good       SnapshotRun   `cbor:"8,keyasint,omitzero"`  // latest success
	Failures   uint64        `cbor:"9,keyasint,omitempty"` // consecutive
	// S3 is the bucket of the snapshots, or nil for a folder. It is immutable.
	S3 *S3Target `cbor:"10,keyasint,omitempty"`
	// FolderList holds Folders, and is nil without any. It is immutable, and a pointer keeps Schedule comparable.
	FolderList *[]ScheduleFolder `cbor:"11,keyasint,omitempty"`
	// FolderRevision counts the writes of Folders. It is 0 before ScheduleFoldersVersion.
	FolderRevision uint64 `cbor:"12,keyasint,omitempty"`
}

// SnapshotRun is the result of one automatic snapshot.
type SnapshotRun struct {
	Start token.Instant `cbor:"1,keyasint"`
	End   token.Instant `cbor:"2,keyasint"`
	Index uint64        `cbor:"3,keyasint,omitempty"`
	File  string        `cbor:"4,keyasint,omitempty"`
	Node  string        `cbor:"5,keyasint,omitempty"`
	Error string        `cbor:"6,keyasint,omitempty"` // "" after a success
}

const (
	// maxSchedules is the largest number of schedules.
	maxSchedules = 64
	// maxScheduleText is the largest length of each text of a schedule, in bytes.
	maxScheduleText = 1024
	// MinSnapshotInterval is the shortest interval of a schedule.
	MinSnapshotInterval = time.Second
	// snapshotRetry is the delay before the first retry of a failed snapshot.
	snapshotRetry = 5 * time.Second
	// MaxRetain is the largest number of files that a schedule keeps.
	MaxRetain = 10_000
)

// Next returns when the next snapshot is due: one interval after the start of the last one. After a
// failure it is due earlier, with a delay that doubles with each further failure.
func (s *Schedule) Next() token.Instant {
	switch {
	case s.Last.Start == 0:
		return 0
	case s.Failures > 0:
		return s.Last.End.Add(min(s.Interval, snapshotRetry<<min(s.Failures-1, 6)))
	}
	return s.Last.Start.Add(s.Interval)
}

func (s *Schedule) makeDue() { s.Last, s.Failures = SnapshotRun{}, 0 }

// continueFrom takes over the results of the schedule that s replaces. A schedule for S3 is due at
// once if it has failed or has another destination, so that a mistake does not hide behind the last
// success for a whole interval. So is any schedule that accepts a new folder, which has no snapshot yet.
func (s *Schedule) continueFrom(old *Schedule) {
	s.Good = old.Good
	if old.FolderProblem() == "" &&
		(s.S3 == nil || old.Failures == 0 && s.PathPrefix == old.PathPrefix && s.S3.sameAccess(old.S3)) {
		s.Last, s.Failures = old.Last, old.Failures
	} else {
		s.makeDue()
	}
}

// check returns an error if the schedule is invalid.
func (s *Schedule) check() error {
	switch {
	case s.Name == "" || len(s.Name) > maxScheduleText:
		return refusal.New(refusal.ScheduleName, maxScheduleText)
	case s.Interval < MinSnapshotInterval:
		return refusal.New(refusal.ScheduleInterval, s.Interval, MinSnapshotInterval)
	case s.Retain < 1 || s.Retain > MaxRetain:
		return refusal.New(refusal.ScheduleRetain, s.Retain, MaxRetain)
	case s.PathPrefix == "" && s.S3 == nil || len(s.PathPrefix) > maxScheduleText:
		return refusal.New(refusal.SchedulePathPrefix, maxScheduleText)
	case s.FilePrefix == "" || len(s.FilePrefix) > maxScheduleText || strings.ContainsAny(s.FilePrefix, "/\\*?[\x00"):
		return refusal.New(refusal.ScheduleFilePrefix, s.FilePrefix)
	case s.S3 != nil:
		return s.S3.check()
	}
	return nil
}

// PutSchedule writes a schedule of automatic snapshots. The results of earlier snapshots stay. The
// schedule forgets its folders, and so accepts whichever it finds next.
type PutSchedule struct {
	Caller   core.Caller `cbor:"1,keyasint"`
	Schedule Schedule    `cbor:"2,keyasint"`
}

func (*PutSchedule) Kind() core.Kind                      { return KindPutSchedule }
func (*PutSchedule) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*PutSchedule) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }
func (c *PutSchedule) Sender() core.Caller                { return c.Caller }

func (c *PutSchedule) Needs() core.Requirement {
	if c.Schedule.S3 == nil {
		return core.Requirement{}
	}
	return core.Since(S3Version, refusal.S3Unsupported)
}

func (c *PutSchedule) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	if err := c.Schedule.check(); err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	old, known := Of(m).schedules[c.Schedule.Name]
	if !known && len(Of(m).schedules) >= maxSchedules {
		return core.Refuse(core.Invalid, refusal.TooManySchedules, maxSchedules)
	}
	s := c.Schedule
	s.continueFrom(&old)
	if m.Meta.Supports(ScheduleFoldersVersion) {
		s.FolderList, s.FolderRevision = nil, old.FolderRevision+1
		if s.PathPrefix != old.PathPrefix { // a mistake in a local path must not hide for an interval either
			s.makeDue()
		}
	}
	Of(m).schedules[s.Name] = s
	return core.Result{}
}

// DeleteSchedule deletes a schedule of automatic snapshots, but no files. A missing schedule is no
// error.
type DeleteSchedule struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Name   string      `cbor:"2,keyasint"`
}

func (*DeleteSchedule) Kind() core.Kind                      { return KindDeleteSchedule }
func (*DeleteSchedule) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*DeleteSchedule) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }
func (c *DeleteSchedule) Sender() core.Caller                { return c.Caller }

func (c *DeleteSchedule) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	if s, ok := Of(m).schedules[c.Name]; ok && m.Meta.Supports(formerRetentionVersion) {
		Of(m).former.addSchedule(s)
	}
	delete(Of(m).schedules, c.Name)
	return core.Result{}
}

// RecordSnapshot records the result of an automatic snapshot. Without a name, it records a backup
// that an operator has saved; see LastBackupVersion.
type RecordSnapshot struct {
	Name string      `cbor:"1,keyasint"`
	Run  SnapshotRun `cbor:"2,keyasint"`
}

func (*RecordSnapshot) Kind() core.Kind                      { return KindRecordSnapshot }
func (*RecordSnapshot) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*RecordSnapshot) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }

func (c *RecordSnapshot) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if c.Name == "" && m.Meta.Supports(LastBackupVersion) {
		Of(m).lastBackup = max(Of(m).lastBackup, min(c.Run.Start, x.At))
		return core.Result{}
	}
	s, ok := Of(m).schedules[c.Name]
	if !ok {
		return core.Refuse(core.NotFound, refusal.ScheduleNotFound, c.Name)
	}
	s.Last = c.Run
	if c.Run.Error == "" {
		s.Good, s.Failures = c.Run, 0
	} else {
		s.Failures++
	}
	Of(m).schedules[c.Name] = s
	return core.Result{}
}

// Schedules returns the schedules of automatic snapshots, sorted by name.
func (u *Maintenance) Schedules() []Schedule { return core.SortedValues(u.schedules) }

// Schedule returns the schedule with that name.
func (u *Maintenance) Schedule(name string) (Schedule, bool) {
	s, ok := u.schedules[name]
	return s, ok
}

// LastBackupVersion is the cluster version from which RecordSnapshot takes the empty name, for a
// backup that an operator has saved.
const LastBackupVersion = 4

// SnapshotReadVersion is the cluster version from which a policy that is written can allow saving
// a snapshot without sudo.
const SnapshotReadVersion = 5

// LastBackup returns the start of the last complete backup, on demand or scheduled. It is 0 if
// there was none.
func (u *Maintenance) LastBackup() token.Instant {
	last := u.lastBackup
	for _, s := range u.schedules { // order: a maximum
		last = max(last, s.Good.Start)
	}
	return last
}
