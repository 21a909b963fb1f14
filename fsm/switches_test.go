package fsm

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
)

func TestRestoreNeverTurnsASwitchOff(t *testing.T) {
	for _, s := range core.Switches() {
		b := newFixture(t)
		b.upgradeCluster()
		b.m.setSwitch(s, false)
		own, foreign := b.clone(), b.clone()
		foreign.Meta.Cluster.ClusterID = "other"
		b.m.setSwitch(s, true)

		changes := own.MergeClusterState(b.m).Effects.Changes
		listed := slices.ContainsFunc(changes, func(c core.RestoreChange) bool {
			return c.Kind == core.changeOfSwitch && c.Effect == core.RestoreKeeps && slices.Contains(c.Names, string(s))
		})
		if !own.Enforces(s) || !listed {
			t.Errorf("%s after a restore: got on: %v, changes %v, want it on and listed", s, own.Enforces(s), changes)
		}
		if foreign.MergeClusterState(b.m); foreign.Enforces(s) {
			t.Errorf("%s after the restore of another cluster: got it on, want it off as in the snapshot", s)
		}
	}
}
