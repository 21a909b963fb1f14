package core_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
)

func TestRestoreKeepsStorage(t *testing.T) {
	b := fsmtest.NewKeepingFixture(t)
	mt := b.EnableLeaseMount("a/")
	b.MustApply(b.Transaction(mt, fsmtest.Put("kept/k/changed", "old"), fsmtest.Put("kept/k/deleted", "old"), fsmtest.Put("other", "old")))
	past := b.Clone()
	b.MustApply(b.Transaction(mt, fsmtest.Put("kept/k/changed", "new"), fsmtest.Put("kept/k/later", "new"), fsmtest.Put("other", "new"),
		core.Write{Kind: core.WriteDelete, Key: "kept/k/deleted"}))
	fsmtest.WantChanges(t, b.Restore(past, 10),
		mt.Type+"/k kept a/k/changed,a/k/later", mt.Type+"/k returns a/k/deleted", mt.Type+"/other reverts a/other")
	b.WantStorage(mt, "kept/k/changed=new", "kept/k/deleted=old", "kept/k/later=new", "other=old")
}

func TestRestoreKeepsLaterMountsWithKeptStorage(t *testing.T) {
	b := fsmtest.NewKeepingFixture(t)
	replaced := b.EnableLeaseMount("a/")
	b.MustApply(b.Transaction(replaced, fsmtest.Put("kept/k", "old")))
	past := b.Clone()
	b.MustApply(&core.DisableMount{Caller: b.As(b.Root), Path: replaced.Path})
	successor, later := replaced, b.EnableLeaseMount("b/")
	successor.UUID, successor.Accessor = "successor", "successor_1"
	b.MustApply(&core.EnableMount{Caller: b.As(b.Root), Mount: successor})
	b.EnableLeaseMount("c/")
	b.MustApply(b.Transaction(successor, fsmtest.Put("kept/k", "new")))
	b.MustApply(b.Transaction(later, fsmtest.Put("kept/k", "new"), fsmtest.Put("other", "new")))

	b.Restore(past, 10)
	for path, want := range map[string]string{"a/": replaced.UUID, "successor_1/": successor.UUID, "b/": later.UUID, "c/": ""} {
		if got, _ := b.M.Mounts.Get(path); got.UUID != want {
			t.Errorf("%s has the mount %q, want %q", path, got.UUID, want)
		}
	}
	b.WantStorage(replaced, "kept/k=old")
	b.WantStorage(successor, "kept/k=new")
	b.WantStorage(later, "kept/k=new", "other=new")
}

func TestRestoreOfAnotherClusterNamesTheStorageThatItRemoves(t *testing.T) {
	b := fsmtest.NewKeepingFixture(t)
	foreign := b.Clone()
	foreign.Meta.Cluster.ClusterID = "another"
	mt := b.EnableLeaseMount("a/")
	b.MustApply(b.Transaction(mt, fsmtest.Put("kept/key/k", "new")))
	fsmtest.WantChanges(t, b.Restore(foreign, 10), "mount removed a/", mt.Type+"/key removed a/key/k")
}
