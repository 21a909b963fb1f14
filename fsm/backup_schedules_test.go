package fsm

import "testing"

func TestLastBackup(t *testing.T) {
	b := newFixture(t)
	b.mustApply(&SetClusterVersion{Version: LastBackupVersion - 1})
	record := &RecordSnapshot{Run: SnapshotRun{Start: b.m.Now(0)}}
	b.wantRefused(NotFound, "no automatic snapshots", record)
	b.upgradeCluster()
	past := b.clone()
	b.mustApply(record)
	b.mustApply(&RecordSnapshot{Run: SnapshotRun{Start: record.Run.Start - 1}}) // a slower download
	b.snapshotAndRestore()
	past.MergeClusterState(b.m)
	if got := past.Maintenance().LastBackup(); got != record.Run.Start {
		t.Errorf("the last backup after a restart and a restore is of %d, want %d", got, record.Run.Start)
	}
}
