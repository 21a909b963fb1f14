package core_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/setting"
)

func TestSettingsSurviveASnapshotAndDetectConflicts(t *testing.T) {
	b := fsmtest.NewFixture(t)
	create := &core.PutSetting{Entry: setting.Entry{Key: "a/b", Value: []byte("v")}, Reads: []setting.Read{{Key: "a/b"}}}
	b.WantRefused(core.Invalid, "cluster version", create)
	b.UpgradeCluster()
	b.MustApply(create)
	remove := &core.PutSetting{Entry: setting.Entry{Key: "a/b"}, Reads: []setting.Read{b.M.Settings().Read("a/")}}
	b.SnapshotAndRestore()
	b.WantStale(create)
	b.MustApply(remove)
	b.WantStale(remove)
	b.WantRefused(core.Invalid, "256", &core.PutSetting{Entry: setting.Entry{Key: string(make([]byte, setting.MaxKey+1)), Value: []byte("v")}})
}
