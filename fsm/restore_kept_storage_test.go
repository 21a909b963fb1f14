package fsm

import "testing"

func newKeepingFixture(t *testing.T) *fixture {
	b := newFixture(t)
	b.mustApply(&SetClusterVersion{Version: KeptStorageVersion})
	return b
}

func TestRestoreKeepsStorage(t *testing.T) {
	b := newKeepingFixture(t)
	mt := b.enableLeaseMount("a/")
	b.mustApply(b.transaction(mt, put("kept/k/changed", "old"), put("kept/k/deleted", "old"), put("other", "old")))
	past := b.clone()
	b.mustApply(b.transaction(mt, put("kept/k/changed", "new"), put("kept/k/later", "new"), put("other", "new"),
		Write{Kind: WriteDelete, Key: "kept/k/deleted"}))
	wantChanges(t, b.restore(past, 10),
		mt.Type+"/k kept a/k/changed,a/k/later", mt.Type+"/k returns a/k/deleted", mt.Type+"/other reverts a/other")
	b.wantStorage(mt, "kept/k/changed=new", "kept/k/deleted=old", "kept/k/later=new", "other=old")
}

func TestRestoreKeepsLaterMountsWithKeptStorage(t *testing.T) {
	b := newKeepingFixture(t)
	replaced := b.enableLeaseMount("a/")
	b.mustApply(b.transaction(replaced, put("kept/k", "old")))
	past := b.clone()
	b.m.mounts.remove(&replaced, false)
	successor, later := replaced, b.enableLeaseMount("b/")
	successor.UUID, successor.Accessor = "successor", "successor_1"
	b.mustApply(&EnableMount{Caller: b.as(b.root), Mount: successor})
	b.enableLeaseMount("c/")
	b.mustApply(b.transaction(successor, put("kept/k", "new")))
	b.mustApply(b.transaction(later, put("kept/k", "new"), put("other", "new")))

	b.restore(past, 10)
	for path, want := range map[string]string{"a/": replaced.UUID, "successor_1/": successor.UUID, "b/": later.UUID, "c/": ""} {
		if got, _ := b.m.MountTable().Get(path); got.UUID != want {
			t.Errorf("%s has the mount %q, want %q", path, got.UUID, want)
		}
	}
	b.wantStorage(replaced, "kept/k=old")
	b.wantStorage(successor, "kept/k=new")
	b.wantStorage(later, "kept/k=new", "other=new")
}

func TestRestoreOfAnotherClusterNamesTheStorageThatItRemoves(t *testing.T) {
	b := newKeepingFixture(t)
	foreign := b.clone()
	foreign.meta.cluster.ClusterID = "another"
	mt := b.enableLeaseMount("a/")
	b.mustApply(b.transaction(mt, put("kept/key/k", "new")))
	wantChanges(t, b.restore(foreign, 10), "mount removed a/", mt.Type+"/key removed a/key/k")
}
