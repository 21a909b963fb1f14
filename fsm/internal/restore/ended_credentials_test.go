package restore_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

func revokeToken(b *fsmtest.Fixture, h token.Hash) {
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
}

func TestSnapshotKeepsRevocationsOfTreesAndOfParentsAlone(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	top, parent := b.CreateToken(b.Root, nil), b.CreateToken(b.Root, nil)
	below, orphan := b.CreateToken(top, nil), b.CreateToken(parent, nil)
	backup := b.Clone()
	revokeToken(b, top)
	b.MustApply(&core.RevokeOrphan{Caller: b.As(b.Root), Target: core.Target{Token: parent}})
	report := b.Restore(backup, 10)
	b.WantAlive(false, top, below, parent)
	b.WantAlive(true, orphan)
	if c := report.Effects.Changes; report.Returned != 0 || len(c) != 1 || c[0].Effect != core.RestoreEnded || c[0].Count != 3 {
		t.Errorf("got %d returned tokens and the changes %+v, want only three that stay ended", report.Returned, c)
	}
}

// passToHeir makes another cluster, which has restored the snapshot, the state of the fixture.
func passToHeir(b *fsmtest.Fixture, snapshot *core.Machine) {
	b.M = fsmtest.RestoreAt(b.T, fsmtest.NewClusterNamed(b.T, "heir", core.ClusterVersion), snapshot, b.At)
	b.Index = b.M.Index()
}

func TestOnlyAStateThatSharesAHistoryWithTheSnapshotKnowsWhatHasEnded(t *testing.T) {
	// Each case gets the fixture just after the snapshot. older is an earlier one.
	for name, c := range map[string]struct {
		prepare func(b *fsmtest.Fixture, older *core.Machine)
		knows   bool
	}{
		"the same cluster":                {func(*fsmtest.Fixture, *core.Machine) {}, true},
		"after a restore of the same one": {func(b *fsmtest.Fixture, _ *core.Machine) { b.Restore(b.Clone(), 0) }, true},
		"after a restore of an older one": {func(b *fsmtest.Fixture, older *core.Machine) { b.Restore(older, 0) }, true},
		"an older disk":                   {func(b *fsmtest.Fixture, older *core.Machine) { b.M, b.Index = older, older.Index() }, false},
		"a cluster that has taken it over": {func(b *fsmtest.Fixture, _ *core.Machine) {
			passToHeir(b, b.M)
		}, true},
		"a cluster that has taken an older one over": {func(b *fsmtest.Fixture, older *core.Machine) {
			passToHeir(b, older)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			b.MustApply(&core.AddKey{Key: keyring.Key{Term: 1, Seal: keyring.SealID{1}, Sealed: []byte("k")}})
			leaked := b.CreateToken(b.Root, nil)
			older := b.Clone()
			b.At++
			b.MustApply(&core.Tick{})
			newer := b.CreateToken(b.Root, nil)
			backup := b.Clone()
			c.prepare(b, older)
			revokeToken(b, leaked)
			if report := b.Restore(backup, 10); report.KeepsEnded != c.knows {
				t.Errorf("got KeepsEnded %t, want %t", report.KeepsEnded, c.knows)
			}
			b.WantAlive(!c.knows, leaked)
			b.WantAlive(true, newer)
		})
	}
}

func TestForkIsTheLastStateOfBothHistories(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	step := func() (token.Hash, *core.Machine) {
		b.At++
		return b.CreateToken(b.Root, nil), b.Clone()
	}
	shared, first := step()
	forkAt := b.At
	ofSecond, second := step()
	b.Restore(first, 0)
	ofThird, third := step()
	b.Restore(second, 0)
	b.WantAlive(true, shared, ofSecond)
	revokeToken(b, shared)
	_, latest := step()
	b.Restore(latest, 0) // the fork is now older than the last restore
	if report := b.Restore(third, 0); report.DiscardedAfter != forkAt || report.Returned != 1 {
		t.Errorf("got the fork at %v and %d returned tokens, want %v and 1", report.DiscardedAfter, report.Returned, forkAt)
	}
	b.WantAlive(false, shared, ofSecond)
	b.WantAlive(true, ofThird)
}

func TestSnapshotKeepsDeletedAndReplacedClientsEnded(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	put := func(name, value string) {
		b.MustApply(&core.PutSetting{Entry: setting.Entry{Key: "oidc/client/" + name, Value: []byte(value)}})
	}
	const saved, replaced = `{"instance":"1"}`, `{"instance":"2"}`
	for _, name := range []string{"deleted", "replaced", "edited"} {
		put(name, saved)
	}
	backup := b.Clone()
	put("deleted", "")
	put("replaced", replaced)
	put("edited", `{"instance":"1","key":"other"}`)
	b.Restore(backup, 0)
	for name, want := range map[string]string{"deleted": "", "replaced": replaced, "edited": saved} {
		if got, _ := b.M.Settings().Get("oidc/client/" + name); string(got) != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestForwardRestoreEndsOnlyUsersThatPrecedeTheFork(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	mt := b.EnableAuthMount("a")
	put := func(name string, created token.Instant) {
		b.MustApply(b.Transaction(mt, fsmtest.Put("user/"+name, fmt.Sprintf(`{"created":%d}`, created))))
	}
	created := b.At
	put("edited", created)
	older := b.Clone()
	b.At++
	put("edited", created)
	put("newer", b.At)
	put("of-earlier-release", 0)
	newer := b.Clone()
	b.Restore(older, 0)
	b.MustApply(b.Transaction(mt, core.Write{Kind: core.WriteDelete, Key: "user/edited"}))

	users := storage.Object{Prefix: "user/", Class: storage.Credential, Admits: storage.Always, CreatedField: "created"}
	newer.SetLayouts(storage.Layouts{Methods: map[string]storage.Layout{"userpass": {Objects: []storage.Object{users}}}})
	restore.Merge(newer, b.M, core.Way{})
	for name, want := range map[string]bool{"edited": false, "newer": true, "of-earlier-release": true} {
		if got := newer.Mounts.Storage(mt.UUID).Find("user/"+name).Version != 0; got != want {
			t.Errorf("the user %s exists: %t, want %t", name, got, want)
		}
	}
}

func TestReportNamesADroppedAliasWithItsMount(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	mt, amy := b.EnableAuthMount("people"), b.NewEntity(1)
	b.MustApply(amy)
	b.MustApply(b.NewAlias(2, amy.Change.ID, mt, "amy"))
	b.MustApply(b.Transaction(mt, fsmtest.Put("user/amy", "first")))
	backup := b.Clone()
	b.MustApply(&entity.DeleteEntities{Caller: b.As(b.Root), IDs: []identity.ID{amy.Change.ID}})
	b.MustApply(b.Transaction(mt, fsmtest.Put("user/amy", "second")))

	users := storage.Object{
		Prefix: "user/", Class: storage.Credential, Admits: storage.Always,
		Accounts: func(name string, _ []byte) []string { return []string{name} },
	}
	backup.SetLayouts(storage.Layouts{Methods: map[string]storage.Layout{"userpass": {Objects: []storage.Object{users}}}})
	var got []string
	for _, c := range restore.Merge(backup, b.M, core.Way{}).Effects.Changes {
		if c.Kind == "entity_alias" {
			got = c.Names
		}
	}
	if want := []string{mt.Path + "amy"}; !slices.Equal(got, want) {
		t.Errorf("got the aliases %q, want %q", got, want)
	}
}
