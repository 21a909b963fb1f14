package fsm

import "github.com/tokengrove/grove/fsm/token"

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
