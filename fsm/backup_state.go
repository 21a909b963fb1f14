package fsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// Maintenance holds the schedules of automatic snapshots, the archive, the history of the keys, and the origin of
// a restored state.
type Maintenance struct {
	lastRestore LastRestore
	schedules   map[string]Schedule
	lastBackup  token.Instant // see RowLastBackup
	archive     ArchiveConfig
	keyHistory  KeyHistory

	// The other fields are not part of the state. They inform the replica about the last entry.
	checkpoint   uint64    // index of the last Checkpoint
	majorityHash StateHash // from the last ConfirmCheckpoint
}

func (u *Maintenance) init(*Machine) { u.schedules = map[string]Schedule{} }

func (u *Maintenance) check(*Machine) error {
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

// memory counts nothing: the schedules are few and small.
func (*Maintenance) memory() []memoryCount { return nil }

// merge keeps the present schedules and archive, and records the restore.
func (u *Maintenance) merge(mg *restoreMerge) {
	now, report := &mg.present.maintenance, &mg.report
	report.StoreEpoch = max(u.lastRestore.StoreEpoch, now.lastRestore.StoreEpoch) + 1
	*u = Maintenance{
		schedules: maps.Clone(now.schedules), lastBackup: now.lastBackup, archive: now.archive,
		keyHistory: now.keyHistory.afterRestore(mg),
		lastRestore: LastRestore{
			StoreEpoch: report.StoreEpoch, Restored: mg.restored.meta.at, Snapshot: report.At, Cluster: report.Cluster,
		},
	}
}

// The kinds of the snapshot rows of Maintenance.
const (
	RowLastRestore RowKind = 70
	RowSchedule    RowKind = 71
	RowLastBackup  RowKind = 200 // start of the last backup that an operator has saved
	RowArchive     RowKind = 199
	RowKeyHistory  RowKind = 198
)

func (u *Maintenance) rowTypes(*Restorer) []rowType {
	return []rowType{
		{RowLastRestore, "lineage", decoding(u.setLastRestore)},
		{
			RowSchedule, "automatic_snapshots",
			decoding(func(s Schedule) error { return insertUnique(u.schedules, s.Name, s) }),
		},
		{RowLastBackup, "last_backup", decoding(func(at token.Instant) error { u.lastBackup = at; return nil })},
		{RowArchive, "archive", decoding(func(c ArchiveConfig) error { u.archive = c; return c.Check() })},
		{RowKeyHistory, "key_history", decoding(func(h KeyHistory) error { u.keyHistory = u.keyHistory.with(h); return nil })},
	}
}

// setLastRestore sets the last restore from its only row.
func (u *Maintenance) setLastRestore(l LastRestore) error {
	if u.lastRestore.StoreEpoch != 0 || l.StoreEpoch == 0 {
		return fmt.Errorf("a last restore of store epoch %d after one of %d", l.StoreEpoch, u.lastRestore.StoreEpoch)
	}
	u.lastRestore = l
	return nil
}

// frozenMaintenance is an immutable copy of the replicated part of Maintenance.
type frozenMaintenance struct {
	lastRestore LastRestore
	schedules   []Schedule
	lastBackup  token.Instant
	archive     ArchiveConfig
	keyHistory  KeyHistory
}

func (u *Maintenance) freeze(*Machine) frozenArea {
	return frozenMaintenance{u.lastRestore, u.Schedules(), u.lastBackup, u.archive, u.keyHistory}
}

// LastRestore returns the last restore, zero if there was none.
func (f *Frozen) LastRestore() LastRestore { return frozenOf[frozenMaintenance](f).lastRestore }

func (frozenMaintenance) portable() frozenArea { return nil }

func (f frozenMaintenance) rows() []rowSet {
	return []rowSet{
		rowIf(f.lastRestore.StoreEpoch != 0, RowLastRestore, f.lastRestore),
		rowsOf(RowSchedule, f.schedules),
		rowIf(f.lastBackup != 0, RowLastBackup, f.lastBackup),
		rowIf(f.archive.Enabled(), RowArchive, f.archive),
		rowIf(!f.keyHistory.isZero(), RowKeyHistory, f.keyHistory),
	}
}
