package fsm

import "github.com/tokengrove/grove/fsm/token"

// LastBackupVersion is the cluster version from which RecordSnapshot takes the empty name, for a
// backup that an operator has saved.
const LastBackupVersion = 4

// RowLastBackup holds the start of the last backup that an operator has saved.
const RowLastBackup RowKind = 200

// LastBackup returns the start of the last complete backup, on demand or scheduled. It is 0 if
// there was none.
func (u *Maintenance) LastBackup() token.Instant {
	last := u.lastBackup
	for _, s := range u.schedules { // order: a maximum
		last = max(last, s.Good.Start)
	}
	return last
}

// lastBackupRow yields the row of the last backup, if there was one.
func (r *maintenanceRows) lastBackupRow(yield func(RowKind, any) error) error {
	if r.lastBackup == 0 {
		return nil
	}
	return yield(RowLastBackup, r.lastBackup)
}
