package core_test

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/failedlogin"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/setting"
)

func TestRestoreKeepsProtections(t *testing.T) {
	for _, c := range []struct {
		version     uint32
		locks, keys string
		lockedOut   bool
		changes     []string
	}{
		{core.KeptProtectionsVersion, "changed:new later:new lifted:old", "added:new rotated:new", true, []string{
			"lock kept changed,later", "lock returns lifted", "signing_key kept added,rotated", "signing_key omitted deleted",
		}},
		{core.KeptProtectionsVersion - 1, "changed:old lifted:old", "deleted:old rotated:old", false, []string{
			"lock removed later", "lock returns lifted", "lock reverts changed",
			"signing_key removed added", "signing_key returns deleted", "signing_key reverts rotated",
		}},
	} {
		t.Run(fmt.Sprint("cluster version ", c.version), func(t *testing.T) {
			b := fsmtest.NewFixture(t)
			b.MustApply(&core.SetClusterVersion{Version: c.version})
			lock := func(name, reason string) {
				b.MustApply(&core.PutLock{Lock: core.Lock{Name: name, Filter: `meta.team == "a"`, Reason: reason}})
			}
			key := func(name, value string) {
				b.MustApply(&core.PutSetting{Entry: setting.Entry{Key: setting.SigningKeyPrefix + name, Value: []byte(value)}})
			}
			mt := b.EnableAuthMount("a")
			amy := lockout.User{Mount: mt.UUID, Alias: "amy"}
			lock("changed", "old")
			lock("lifted", "old")
			key("rotated", "old")
			key("deleted", "old")
			past := b.Clone()
			lock("changed", "new")
			lock("later", "new")
			b.MustApply(&core.DeleteLock{Name: "lifted"})
			key("rotated", "new")
			key("added", "new")
			key("deleted", "")
			b.MustApply(&failedlogin.RecordLoginFailure{Mount: mt.Path, UUID: amy.Mount, Alias: amy.Alias})

			fsmtest.WantChanges(t, b.Restore(past, 10), c.changes...)
			var locks, keys []string
			for _, l := range b.M.Tokens.Locks(b.At) {
				locks = append(locks, l.Name+":"+l.Reason)
			}
			for name, value := range b.M.Settings().Below(setting.SigningKeyPrefix) {
				keys = append(keys, name+":"+string(value))
			}
			got := fmt.Sprint(locks, keys, failedlogin.Of(b.M).HasFailures(amy.Mount, amy.Alias))
			if want := fmt.Sprintf("[%s] [%s] %v", c.locks, c.keys, c.lockedOut); got != want {
				t.Errorf("locks, keys and lockout are %s, want %s", got, want)
			}
		})
	}
}

func TestRestorePrefersPresentLocksInAFullTable(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	b.MustApply(&core.PutLock{Lock: core.Lock{Name: "old", Filter: `role == "a"`}})
	past := b.Clone()
	b.MustApply(&core.DeleteLock{Name: "old"})
	for i := range core.MaxLocks {
		b.MustApply(&core.PutLock{Lock: core.Lock{Name: fmt.Sprint(i), Filter: `role == "a"`}})
	}
	changes := b.Restore(past, 10).Effects.Changes
	if len(changes) != 2 || changes[0].Count != core.MaxLocks || len(changes[0].Names) != core.MaxChangeNames || changes[1].Effect != core.RestoreOmits {
		t.Errorf("changes: %v, want %d kept locks and one omitted", changes, core.MaxLocks)
	}
}
