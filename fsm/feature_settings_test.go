package fsm

import (
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/setting"
)

func TestSettingsSurviveASnapshotAndDetectConflicts(t *testing.T) {
	b := newFixture(t)
	create := &core.PutSetting{Entry: setting.Entry{Key: "a/b", Value: []byte("v")}, Reads: []setting.Read{{Key: "a/b"}}}
	b.wantRefused(core.Invalid, "cluster version", create)
	b.upgradeCluster()
	b.mustApply(create)
	remove := &core.PutSetting{Entry: setting.Entry{Key: "a/b"}, Reads: []setting.Read{b.m.Settings().Read("a/")}}
	b.snapshotAndRestore()
	b.wantStale(create)
	b.mustApply(remove)
	b.wantStale(remove)
	b.wantRefused(core.Invalid, "at most", &core.PutSetting{Entry: setting.Entry{Key: "a", Value: make([]byte, setting.MaxValue+1)}})
}
