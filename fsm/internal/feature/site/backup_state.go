package site

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/token"
)

// Maintenance holds the schedules of automatic snapshots, the archive and the history of the keys.
type Maintenance struct {
	schedules  map[string]Schedule
	lastBackup token.Instant // see RowLastBackup
	archive    ArchiveConfig
	keyHistory KeyHistory
	former     formerRetentions

	lastRestore *core.LastRestore // that of the machine

	// The other fields are not part of the state. They inform the replica about the last entry.
	checkpoint   uint64    // index of the last Checkpoint
	majorityHash StateHash // from the last ConfirmCheckpoint
}

// Of returns the snapshot schedules, the last checkpoint and the last restore.
func Of(m *core.Machine) *Maintenance { return core.AreaOf[*Maintenance](m) }

func (u *Maintenance) Init(m *core.Machine) {
	u.schedules, u.lastRestore = map[string]Schedule{}, &m.Restores.Last
}

// LastRestore returns the last restore, zero if there was none.
func (u *Maintenance) LastRestore() core.LastRestore { return *u.lastRestore }

func (u *Maintenance) Check(*core.Machine) error {
	if len(u.schedules) > maxSchedules {
		return fmt.Errorf("%d configurations of automatic snapshots, at most %d", len(u.schedules), maxSchedules)
	}
	for _, name := range slices.Sorted(maps.Keys(u.schedules)) {
		s := u.schedules[name]
		if s.Name != name {
			return fmt.Errorf("automatic snapshots %q are stored as %q", s.Name, name)
		}
		if err := s.check(); err != nil {
			return fmt.Errorf("automatic snapshots %q: %w", name, err)
		}
	}
	if u.archive.Revision != 0 {
		return u.archive.Check()
	}
	return nil
}

// Memory counts nothing: the schedules are few and small.
func (*Maintenance) Memory() []core.MemoryCount { return nil }

func (*Maintenance) BelongsTo() core.Side { return core.Site }

// Merge keeps the present schedules and archive.
func (u *Maintenance) Merge(mg *core.RestoreMerge) {
	now := Of(mg.Present)
	*u = Maintenance{
		schedules: maps.Clone(now.schedules), lastBackup: mg.Moved(now.lastBackup), archive: now.archive, former: now.former,
		keyHistory: now.keyHistory.afterRestore(mg), lastRestore: u.lastRestore,
	}
	// A run in the future would put off the next one.
	for name, s := range u.schedules { // order: each schedule on its own
		for _, run := range []*SnapshotRun{&s.Last, &s.Good} {
			run.Start, run.End = mg.Moved(run.Start), mg.Moved(run.End)
		}
		u.schedules[name] = s
	}
	for _, run := range []*DrillRun{&u.archive.Drills.Last, &u.archive.Drills.Good} {
		run.Start, run.End = mg.Moved(run.Start), mg.Moved(run.End)
	}
}

// The kinds of the snapshot rows of Maintenance.
const (
	RowSchedule         core.RowKind = 71
	RowLastBackup       core.RowKind = 200 // start of the last backup that an operator has saved
	RowArchive          core.RowKind = 199
	RowKeyHistory       core.RowKind = 198
	RowFormerRetentions core.RowKind = 73
)

func (u *Maintenance) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowSchedule, "automatic_snapshots",
			func(s Schedule) error { return core.InsertUnique(u.schedules, s.Name, s) }),
		core.NewRowType(RowLastBackup, "last_backup", func(at token.Instant) error { u.lastBackup = at; return nil }),
		core.NewRowType(RowArchive, "archive", func(c ArchiveConfig) error { u.archive = c; return c.Check() }),
		core.NewRowType(RowKeyHistory, "key_history", func(h KeyHistory) error {
			u.keyHistory = u.keyHistory.with(h)
			return nil
		}),
		core.NewRowType(RowFormerRetentions, "former_retentions", func(f formerRetentions) error { u.former = f; return nil }),
	}
}

// frozenMaintenance is an immutable copy of the replicated part of Maintenance.
type frozenMaintenance struct {
	schedules  []Schedule
	lastBackup token.Instant
	archive    ArchiveConfig
	keyHistory KeyHistory
	former     formerRetentions
}

func (u *Maintenance) Freeze(*core.Machine) core.FrozenArea {
	return frozenMaintenance{u.Schedules(), u.lastBackup, u.archive, u.keyHistory, u.former}
}

func (frozenMaintenance) Portable() core.FrozenArea { return nil }

func (f frozenMaintenance) Rows() []core.RowSet {
	return []core.RowSet{
		core.RowsOf(RowSchedule, f.schedules),
		core.RowIf(f.lastBackup != 0, RowLastBackup, f.lastBackup),
		core.RowIf(f.archive.Enabled(), RowArchive, f.archive),
		core.RowIf(!f.keyHistory.isZero(), RowKeyHistory, f.keyHistory),
		core.RowIf(!f.former.isZero(), RowFormerRetentions, f.former),
	}
}
