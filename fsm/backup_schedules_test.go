package fsm

import (
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
)

func TestLastBackup(t *testing.T) {
	b := newFixture(t)
	b.mustApply(&core.SetClusterVersion{Version: site.LastBackupVersion - 1})
	record := &site.RecordSnapshot{Run: site.SnapshotRun{Start: b.m.Now(0)}}
	b.wantRefused(core.NotFound, "no automatic snapshots", record)
	b.upgradeCluster()
	past := b.clone()
	b.mustApply(record)
	b.mustApply(&site.RecordSnapshot{Run: site.SnapshotRun{Start: record.Run.Start - 1}}) // a slower download
	b.snapshotAndRestore()
	past.MergeClusterState(b.m)
	if got := site.Of(past).LastBackup(); got != record.Run.Start {
		t.Errorf("the last backup after a restart and a restore is of %d, want %d", got, record.Run.Start)
	}
}
