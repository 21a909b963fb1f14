package core_test

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

func TestRestoreNeverTurnsASwitchOff(t *testing.T) {
	for _, s := range core.Switches() {
		b := fsmtest.NewFixture(t)
		b.UpgradeCluster()
		b.M.SetSwitch(s, false)
		own, foreign := b.Clone(), b.Clone()
		foreign.Meta.Cluster.ClusterID = "other"
		b.M.SetSwitch(s, true)

		changes := restore.Merge(own, b.M, core.Way{}).Effects.Changes
		listed := slices.ContainsFunc(changes, func(c core.RestoreChange) bool {
			return c.Kind == core.ChangeOfSwitch && c.Effect == core.RestoreKeeps && slices.Contains(c.Names, string(s))
		})
		if !own.Enforces(s) || !listed {
			t.Errorf("%s after a restore: got on: %v, changes %v, want it on and listed", s, own.Enforces(s), changes)
		}
		if restore.Merge(foreign, b.M, core.Way{}); foreign.Enforces(s) {
			t.Errorf("%s after the restore of another cluster: got it on, want it off as in the snapshot", s)
		}
	}
}
