package hosting_test

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/hosting"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/ordered"
)

func TestDisabledMountKeepsItsStorageUntilItHasDrained(t *testing.T) {
	f := newFixture(t)
	f.MustApply(f.begin("ldap/rotate-root/1"))
	f.MustApply(&core.DisableMount{Path: ldap.Path})
	f.MustApply(end("ldap/rotate-root/1", hosting.CallAnswered)) // the last row of the mount
	f.SnapshotAndRestore()
	f.MustApply(put(f.epoch, "rotated"))
	draining := f.Clone()
	f.setOwner("")
	restore.Merge(draining, f.M, core.Way{})
	for when, m := range map[string]*core.Machine{"the drain": f.M, "a restore to the drain": draining} {
		mounts, owners := ordered.Len(m.Mounts.Disabled), hosting.OwnersOf(m).All()
		if err := m.Check(); err != nil || stored(m) != "" || mounts+len(owners) != 0 {
			t.Errorf("after %s: got %v, the value %q, %d mounts and the owners %+v; want none", when, err, stored(m), mounts, owners)
		}
	}
}

func TestDisabledMountIsFencedAtOnceInAClusterWithAnEarlierRelease(t *testing.T) {
	f := &fixture{Fixture: fsmtest.NewFixture(t)}
	f.MustApply(&core.SetClusterVersion{Version: hosting.DrainVersion - 1})
	f.MustApply(&core.EnableMount{Mount: ldap})
	epoch := f.setOwner("a")
	f.MustApply(&core.DisableMount{Path: ldap.Path})
	f.WantRefused(core.Conflict, "no longer serves", put(epoch, "late"))
}

func TestMountStaysClosedUntilTheRestoreHasEnded(t *testing.T) {
	f := newFixture(t)
	snapshot := f.Clone()
	f.MustApply(&hosting.DrainPlugins{})
	f.MustApply(put(f.epoch, "rotated"))
	f.setOwner("") // the loss of the owner must not let another node start the plugin
	isClosed := func(m *core.Machine) bool { return hosting.OwnersOf(m).Of(ldap.UUID).Drain != 0 }
	got := []bool{isClosed(f.M)}
	restore.Merge(snapshot, f.M, core.Way{})
	f.MustApply(&hosting.DrainPlugins{Reopen: true})
	if got = append(got, isClosed(snapshot), isClosed(f.M)); !slices.Equal(got, []bool{true, false, false}) {
		t.Errorf("closed during the drain, after a restore and after a failed one: got %v, want only the first", got)
	}
	if got := stored(snapshot); got != "rotated" {
		t.Errorf("the restored mount has the value %q, want that of its last call", got)
	}
}
