package restore_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/adoption"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

func TestJoinOutlastsTwoRestores(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	first := b.Clone()
	b.MustApply(&core.Tick{})
	orphan := &core.BatchToken{
		Path: "auth/token/create", Policies: []string{"p"}, Created: b.At, TTL: time.Hour, Issued: b.M.StateVersion(),
	}
	second := b.Clone()
	b.MustApply(&core.Tick{})
	b.M.RecordJoin([]token.Record{{Policies: orphan.Policies}})
	b.Restore(first, 10)
	b.Restore(second, 10)
	if b.M.BatchAlive(orphan, b.At) {
		t.Error("the batch token that the join has ended works again")
	}
}

// markMomentWithBars is MarkMoment for login methods that keep their bars below "deleted/".
func markMomentWithBars(b *fsmtest.Fixture) *restore.Rewind {
	rw := b.MarkMoment(restore.RewindConfig{})
	rw.Past.SetLayouts(storage.Layouts{Methods: map[string]storage.Layout{"userpass": {Objects: []storage.Object{
		{Prefix: "deleted/", Class: storage.Revocation, Tombstone: true, BarsAdoption: true},
	}}}})
	return rw
}

func TestRewindRemovesAYoungerUserWhoseBarWasLifted(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	mt := b.EnableAuthMount("a")
	rw := markMomentWithBars(b)
	b.MustApply(b.Transaction(mt, fsmtest.Put("user/bob", "1")))
	b.MustApply(b.Transaction(mt, fsmtest.Put("deleted/bob", "1"), core.Write{Kind: core.WriteDelete, Key: "user/bob"}))
	b.MustApply(b.Transaction(mt, fsmtest.Put("user/bob", "2")))
	b.MustApply(b.Transaction(mt, core.Write{Kind: core.WriteDelete, Key: "deleted/bob"}, fsmtest.Put("user/bob", "3")))
	b.Rewind(rw)
	b.WantStorage(mt, "deleted/bob=1")
}

func TestRewindCutsOffALoginMethodThatLosesItsBars(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	b.MustApply(&adoption.ConfigureAdoption{Config: adoption.AdoptionConfig{Address: "https://old.example", Until: b.At.Add(time.Hour)}})
	older := b.EnableAuthMount("older")
	rw := markMomentWithBars(b)
	younger, plain := b.EnableAuthMount("younger"), b.EnableAuthMount("plain")
	b.MustApply(b.Transaction(older, fsmtest.Put("deleted/bob", "1")))
	b.MustApply(b.Transaction(younger, fsmtest.Put("deleted/bob", "1")))
	b.Rewind(rw)
	for path, want := range map[string]bool{older.Path: false, younger.Path: true, plain.Path: false} {
		if got := adoption.Of(b.M).MountEnded("userpass", path) != 0; got != want {
			t.Errorf("%s: got cut off %v, want %v", path, got, want)
		}
	}
}
