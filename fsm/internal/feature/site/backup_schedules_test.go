package site_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

func TestLastBackup(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: site.LastBackupVersion - 1})
	record := &site.RecordSnapshot{Run: site.SnapshotRun{Start: b.M.Now(0)}}
	b.WantRefused(core.NotFound, "no automatic snapshots", record)
	b.UpgradeCluster()
	past := b.Clone()
	b.MustApply(record)
	b.MustApply(&site.RecordSnapshot{Run: site.SnapshotRun{Start: record.Run.Start - 1}}) // a slower download
	b.SnapshotAndRestore()
	restore.Merge(past, b.M, core.Way{})
	if got := site.Of(past).LastBackup(); got != record.Run.Start {
		t.Errorf("the last backup after a restart and a restore is of %d, want %d", got, record.Run.Start)
	}
}
