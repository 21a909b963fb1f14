package site_test

import (
	"testing"
	"time"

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

func TestRetentionsOutlastADeletionAndARestore(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	s := site.Schedule{Name: "s", Interval: time.Hour, Retain: 1, PathPrefix: "/s", FilePrefix: "s"}
	b.MustApply(&site.PutSchedule{Schedule: s})
	past := b.Clone()
	s.Retain = 30
	b.MustApply(&site.PutSchedule{Schedule: s})
	b.WantStale(&site.RecordFolders{Name: "s", Revision: 1})
	b.MustApply(&site.DeleteSchedule{Name: "s"})
	b.MustApply(&site.PutArchive{Config: fsmtest.FolderArchive})
	b.MustApply(&site.PutArchive{Config: site.ArchiveConfig{Revision: 1}})
	b.MustApply(&site.PutArchive{}) // a repeated request
	b.SnapshotAndRestore()
	restore.Merge(past, b.M, core.Way{})
	if u := site.Of(past); u.LastRetain("s") != 30 || u.FormerArchiveRetention() != time.Hour {
		t.Errorf("got %d snapshots and %v, want 30 and 1h", u.LastRetain("s"), u.FormerArchiveRetention())
	}
}
