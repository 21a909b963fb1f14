package fsm

import (
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

func newKeepingFixture(t *testing.T) *fixture {
	b := newFixture(t)
	b.mustApply(&core.SetClusterVersion{Version: core.KeptStorageVersion})
	return b
}

func TestRestoreKeepsStorage(t *testing.T) {
	b := newKeepingFixture(t)
	mt := b.enableLeaseMount("a/")
	b.mustApply(b.transaction(mt, put("kept/k/changed", "old"), put("kept/k/deleted", "old"), put("other", "old")))
	past := b.clone()
	b.mustApply(b.transaction(mt, put("kept/k/changed", "new"), put("kept/k/later", "new"), put("other", "new"),
		core.Write{Kind: core.WriteDelete, Key: "kept/k/deleted"}))
	wantChanges(t, b.restore(past, 10),
		mt.Type+"/k kept a/k/changed,a/k/later", mt.Type+"/k returns a/k/deleted", mt.Type+"/other reverts a/other")
	b.wantStorage(mt, "kept/k/changed=new", "kept/k/deleted=old", "kept/k/later=new", "other=old")
}

func TestRestoreKeepsLaterMountsWithKeptStorage(t *testing.T) {
	b := newKeepingFixture(t)
	replaced := b.enableLeaseMount("a/")
	b.mustApply(b.transaction(replaced, put("kept/k", "old")))
	past := b.clone()
	b.m.Mounts.remove(&replaced, false)
	successor, later := replaced, b.enableLeaseMount("b/")
	successor.UUID, successor.Accessor = "successor", "successor_1"
	b.mustApply(&core.EnableMount{Caller: b.as(b.root), Mount: successor})
	b.enableLeaseMount("c/")
	b.mustApply(b.transaction(successor, put("kept/k", "new")))
	b.mustApply(b.transaction(later, put("kept/k", "new"), put("other", "new")))

	b.restore(past, 10)
	for path, want := range map[string]string{"a/": replaced.UUID, "successor_1/": successor.UUID, "b/": later.UUID, "c/": ""} {
		if got, _ := b.m.Mounts.Get(path); got.UUID != want {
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
	foreign.Meta.Cluster.ClusterID = "another"
	mt := b.enableLeaseMount("a/")
	b.mustApply(b.transaction(mt, put("kept/key/k", "new")))
	wantChanges(t, b.restore(foreign, 10), "mount removed a/", mt.Type+"/key removed a/key/k")
}

func TestRestoreKeepsWhatRevokesLaterLeases(t *testing.T) {
	b := newKeepingFixture(t)
	hook, db := b.enableLeaseMount("hook/"), mount.Mount{Path: "db/", Type: "database", Accessor: "db_1", UUID: "db"}
	b.mustApply(&core.EnableMount{Caller: b.as(b.root), Mount: db})
	b.mustApply(b.transaction(db, put("config/moved", `{"a":1}`), put("config/rotated", `{"a":1}`), put("config/same", `{"a":1}`)))
	earlier := b.issueLease(db, b.root, "creds/0", "")
	past := b.clone()
	b.mustApply(b.transaction(hook, put("config", `{"a":3}`)))
	b.mustApply(b.transaction(db, put("config/moved", `{"place":1}`), put("config/new", `{"a":2}`), put("former/gone/0", "{}"),
		put("config/rotated", `{"a":4}`)))
	later := []string{b.issueLease(db, b.root, "creds/1", ""), b.issueLease(hook, b.root, "leases/1", "")}

	report := b.restore(past, 10)
	b.wantLeasesAlive(true, earlier)
	b.wantDue(later...)
	if !slices.ContainsFunc(report.Effects.Changes, func(c core.RestoreChange) bool {
		return c.Kind == leases.changeOfLease && c.Effect == core.RestoreRemoves && slices.Equal(c.Names, later)
	}) {
		t.Errorf("got %+v, want the end of the leases %q", report.Effects.Changes, later)
	}
	wantKept := func(mt mount.Mount, prefix, want string) {
		t.Helper()
		found := false
		ordered.At(b.m.Mounts.Stores, mt.UUID).Walk(prefix, func(_ string, e storage.Entry) bool {
			found = found || string(e.Value) == want
			return true
		})
		if !found {
			t.Errorf("%s%s lacks %s", mt.Path, prefix, want)
		}
	}
	wantKept(hook, "former-", `{"a":3}`)
	wantKept(db, "config/rotated", `{"a":1}`)
	wantKept(db, "former/gone/0", "{}")
	wantKept(db, "former/moved-", `{"place":1}`)
	wantKept(db, "former/new-", `{"a":2}`)

	past = b.clone()
	b.mustApply(b.transaction(db, put("config/rotated", `{"a":5}`)))
	b.restore(past, 10)
	wantKept(db, "former/rotated-", `{"a":4}`)
}

// sampleLayouts resemble those of the engines, which test/contract checks.
func sampleLayouts() storage.Layouts {
	retire := func(s storage.Store, name string, e storage.Entry, _ token.Instant) storage.Store {
		return s.Put(fmt.Sprint("former", name, "-", e.Version), e)
	}
	withLeases := storage.Layout{Objects: []storage.Object{
		{Prefix: "config", Class: storage.Credential, Retire: retire}, {Prefix: "former", Class: storage.Retired},
	}}
	return storage.Layouts{
		Secrets: map[string]storage.Layout{"database": withLeases, "webhook": withLeases},
		Methods: map[string]storage.Layout{
			"userpass": {
				Objects:     []storage.Object{{Prefix: "crl/", Class: storage.Revocation}},
				StoredNames: map[string]string{"password_hash": "hash", "bind_secret_id": "unbound", "crl": storage.WholeEntry},
			},
			"approle": {Objects: []storage.Object{
				{Prefix: "role/", IndexKey: func(_ string, e []byte) string {
					return fmt.Sprintf("role_id/%x", sha256.Sum256([]byte(storage.Field[string](e, "role_id"))))
				}},
				{Prefix: "secret_id/", Issued: true, IndexKey: func(name string, e []byte) string {
					return path.Join("accessor", path.Dir(name), storage.Field[string](e, "accessor"))
				}},
				{Prefix: "accessor/", Issued: true},
			}},
		},
	}
}
