package fsm

import (
	"testing"

	"github.com/tokengrove/grove/fsm/setting"
)

func TestSettingsSurviveASnapshotAndDetectConflicts(t *testing.T) {
	b := newFixture(t)
	create := &PutSetting{Entry: setting.Entry{Key: "a/b", Value: []byte("v")}, Reads: []setting.Read{{Key: "a/b"}}}
	b.wantRefused(Invalid, "cluster version", create)
	b.upgradeCluster()
	b.mustApply(create)
	remove := &PutSetting{Entry: setting.Entry{Key: "a/b"}, Reads: []setting.Read{b.m.Settings().Read("a/")}}
	b.snapshotAndRestore()
	b.wantStale(create)
	b.mustApply(remove)
	b.wantStale(remove)
	b.wantRefused(Invalid, "at most", &PutSetting{Entry: setting.Entry{Key: "a", Value: make([]byte, setting.MaxValue+1)}})
}
