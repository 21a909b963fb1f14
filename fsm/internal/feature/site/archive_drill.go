package site

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// DrillRequest asks for a drill: the restore of an archive into a temporary replica.
type DrillRequest struct {
	Access ArchiveAccess
	Point  RestorePoint // without Before
	// AllObjects also authenticates the objects that the restore does not need.
	AllObjects bool
}

// DrillRun is the result of a drill. The CBOR keys are on disk: never reuse one.
type DrillRun struct {
	Start token.Instant `cbor:"1,keyasint"`
	End   token.Instant `cbor:"2,keyasint"`
	Node  string        `cbor:"3,keyasint,omitempty"`
	Error string        `cbor:"4,keyasint,omitempty"` // "" after a success
	// Restore is the time for reading and replaying the archive up to Moment, without the checks.
	Restore time.Duration `cbor:"5,keyasint,omitempty"`
	Moment  ArchiveMoment `cbor:"6,keyasint,omitzero"`
	Hash    string        `cbor:"7,keyasint,omitempty"` // of the state at Moment
	// Compared is the last index at which the state hash was that of the cluster, 0 if none was known.
	Compared uint64 `cbor:"8,keyasint,omitempty"`
	Tokens   uint64 `cbor:"9,keyasint,omitempty"`
	Secrets  uint64 `cbor:"10,keyasint,omitempty"` // decrypted values
	Objects  uint64 `cbor:"11,keyasint,omitempty"` // see DrillRequest.AllObjects
}

// Drills holds the schedule and the results of the drills of an archive. The CBOR keys are on disk: never
// reuse one.
type Drills struct {
	Interval   time.Duration `cbor:"1,keyasint,omitempty"` // 0: no schedule
	AllObjects bool          `cbor:"2,keyasint,omitempty"`
	Last       DrillRun      `cbor:"3,keyasint,omitzero"`  // latest attempt
	Good       DrillRun      `cbor:"4,keyasint,omitzero"`  // latest success
	Failures   uint64        `cbor:"5,keyasint,omitempty"` // consecutive
}

// drillRetry is the longest delay before a failed drill is repeated.
const drillRetry = 15 * time.Minute

// Next returns when the next scheduled drill is due. The interval begins at the end of the last drill, so
// that slow ones do not follow each other without a pause.
func (d *Drills) Next() token.Instant {
	switch {
	case d.Last.Start == 0:
		return 0
	case d.Failures > 0:
		return d.Last.End.Add(min(d.Interval, drillRetry))
	}
	return d.Last.End.Add(d.Interval)
}

// ScheduleDrills sets the schedule of the drills, or removes it if Interval is 0.
type ScheduleDrills struct {
	Caller     core.Caller   `cbor:"1,keyasint"`
	Interval   time.Duration `cbor:"2,keyasint,omitempty"`
	AllObjects bool          `cbor:"3,keyasint,omitempty"`
}

func (*ScheduleDrills) Kind() core.Kind                      { return KindScheduleDrills }
func (*ScheduleDrills) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*ScheduleDrills) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }
func (c *ScheduleDrills) Sender() core.Caller                { return c.Caller }
func (*ScheduleDrills) Needs() core.Requirement              { return core.RecoveryRequirement }

func (c *ScheduleDrills) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	switch a := &Of(m).archive; {
	case c.Interval != 0 && c.Interval < MinSnapshotInterval:
		return core.Refuse(core.Invalid, refusal.ScheduleInterval, c.Interval, MinSnapshotInterval)
	case a.Enabled():
		a.Drills.Interval, a.Drills.AllObjects = c.Interval, c.AllObjects
	case c.Interval != 0:
		return core.Refuse(core.Invalid, refusal.DrillsWithoutArchive)
	}
	return core.Result{}
}

// RecordDrill records the result of a drill. It has no effect if the archive was disabled meanwhile.
type RecordDrill struct {
	Run DrillRun `cbor:"1,keyasint"`
}

func (*RecordDrill) Kind() core.Kind                      { return KindRecordDrill }
func (*RecordDrill) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*RecordDrill) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }
func (*RecordDrill) Needs() core.Requirement              { return core.RecoveryRequirement }

func (c *RecordDrill) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if !Of(m).archive.Enabled() {
		return core.Result{}
	}
	run := c.Run
	// A drill that has ended just before a promotion has the time of the standby, and would put off the next one.
	if ahead := run.End.Sub(x.At); ahead > token.ClockTolerance && m.Meta.Supports(core.TimeEpochVersion) {
		run.Start, run.End = run.Start.Add(-ahead), x.At
	}
	d := &Of(m).archive.Drills
	if d.Last, d.Failures = run, d.Failures+1; run.Error == "" {
		d.Good, d.Failures = run, 0
	}
	return core.Result{}
}
