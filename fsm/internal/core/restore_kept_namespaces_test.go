package core_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
)

func applyInside(b *fsmtest.Fixture, id namespace.ID, c core.Command) {
	b.Helper()
	if id != namespace.Root {
		c = b.InNamespace(id, c)
	}
	b.MustApply(c)
}

func createNamespace(b *fsmtest.Fixture, parent namespace.ID, n int, name string) namespace.ID {
	b.Helper()
	c := fsmtest.NewNamespace(n)
	c.Name = name
	applyInside(b, parent, c)
	return c.ID
}

// mountKeys enables a mount with a kept entry. Its UUID and its accessor are name.
func mountKeys(b *fsmtest.Fixture, id namespace.ID, path, name string) {
	b.Helper()
	mt := mount.Mount{Path: path, Type: "transit", UUID: name, Accessor: name}
	applyInside(b, id, &core.EnableMount{Mount: mt})
	applyInside(b, id, b.Transaction(mt, fsmtest.Put("kept/k", name)))
}

func finishDeletions(b *fsmtest.Fixture) {
	for b.M.Namespaces.ReclaimPending() {
		b.MustApply(&core.Tick{})
	}
}

func wantKeysAt(b *fsmtest.Fixture, uuid, want string) {
	b.Helper()
	finishDeletions(b)
	if got := b.M.Namespaces.Table.Show(b.M.Mounts.MountByUUID(uuid).Path); got != want {
		b.Errorf("got the mount %s at %q, want %q", uuid, got, want)
	}
}

func TestRestoreKeepsKeysInTheirNamespace(t *testing.T) {
	const root, suffix = namespace.Root, ".restored-0000000000000002"
	first, long := fsmtest.NamespaceID(1), strings.Repeat("n", namespace.MaxName)
	shop := func(b *fsmtest.Fixture) { createNamespace(b, root, 1, "shop") }
	for name, c := range map[string]struct {
		before, after func(*fsmtest.Fixture)
		want          string
	}{
		"younger, with its ancestor": {func(*fsmtest.Fixture) {}, func(b *fsmtest.Fixture) {
			shop(b)
			mountKeys(b, createNamespace(b, first, 2, "dev"), "t/", "keys")
		}, "shop/dev/t/"},
		"replaced mount": {func(b *fsmtest.Fixture) { shop(b); mountKeys(b, first, "t/", "old") }, func(b *fsmtest.Fixture) {
			applyInside(b, first, &core.DisableMount{Path: "t/"})
			mountKeys(b, first, "t/", "keys")
		}, "shop/keys/"},
		"name of a restored namespace": {shop, func(b *fsmtest.Fixture) {
			b.MustApply(&core.DeleteNamespace{ID: first})
			mountKeys(b, createNamespace(b, createNamespace(b, root, 2, "shop"), 3, "dev"), "t/", "keys")
		}, "shop" + suffix + "/dev/t/"},
		"longest name, of a restored mount": {func(b *fsmtest.Fixture) { mountKeys(b, root, long+"/a/", "old") }, func(b *fsmtest.Fixture) {
			b.MustApply(&core.DisableMount{Path: long + "/a/"})
			mountKeys(b, createNamespace(b, root, 2, long), "t/", "keys")
		}, long[len(suffix):] + suffix + "/t/"},
		"second name taken too": {func(b *fsmtest.Fixture) { shop(b); createNamespace(b, root, 3, "shop"+suffix) }, func(b *fsmtest.Fixture) {
			b.MustApply(&core.DeleteNamespace{ID: first})
			mountKeys(b, createNamespace(b, root, 2, "shop"), "t/", "keys")
		}, "shop" + suffix + "-1/t/"},
		"mount at the path of a restored namespace": {shop, func(b *fsmtest.Fixture) {
			b.MustApply(&core.DeleteNamespace{ID: first})
			mountKeys(b, root, "shop/t/", "keys")
		}, "keys/"},
		"being deleted in the snapshot, and returned": {func(b *fsmtest.Fixture) {
			shop(b)
			mountKeys(b, first, "t/", "old")
			b.MustApply(&core.DeleteNamespace{ID: first})
		}, func(b *fsmtest.Fixture) {
			finishDeletions(b)
			b.MustApply(fsmtest.ReturnedNamespace(first))
			b.MustApply(&recovery.OpenNamespace{ID: first})
			mountKeys(b, first, "t/", "keys")
		}, "back/t/"},
		"being deleted at present": {func(*fsmtest.Fixture) {}, func(b *fsmtest.Fixture) {
			shop(b)
			mountKeys(b, first, "t/", "keys")
			b.MustApply(&core.DeleteNamespace{ID: first})
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			c.before(b)
			past := b.Clone()
			c.after(b)
			b.Restore(past, 10)
			wantKeysAt(b, "keys", c.want)
		})
	}
}

func TestAKeptNamespaceHasItsProtectionsAndNoAccess(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	past := b.Clone()
	id, empty := createNamespace(b, namespace.Root, 1, "shop"), createNamespace(b, namespace.Root, 2, "empty")
	mountKeys(b, id, "t/", "keys")
	applyInside(b, id, &core.EnableMount{Mount: mount.Mount{Path: "auth/u/", Type: "userpass", UUID: "u", Accessor: "u"}})
	b.MustApply(&core.LimitNamespace{ID: id, Limits: namespace.Limits{Rate: 7}})
	b.MustApply(&core.AllowNamespace{ID: id, Allowance: namespace.Allowance{Addresses: []string{"::1"}}})
	b.MustApply(&core.LockNamespace{ID: id, Key: namespace.KeyDigest{9}})
	want := *b.M.Namespaces.Table.Get(id)

	changes := core.RestoreChanges(b.Restore(past, 10).Effects.Changes)
	got := b.M.Namespaces.Table.Get(id)
	if got == nil || got.Lock != want.Lock || got.Limits != want.Limits || !got.Allowance.Equal(want.Allowance) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
	var paths []string
	for path := range namespace.Entries(b.M.Mounts.Enabled, id) {
		paths = append(paths, path)
	}
	if policies, _ := b.M.Rules.KeysIn(id); len(policies) > 0 || !slices.Equal(paths, []string{core.TokenMount, "t/"}) {
		t.Errorf("got the policies %q and the mounts %q, want only the token store and the keys", policies, paths)
	}
	if b.M.Namespaces.Table.Used(empty) || !changes.Has("namespace", "shop/") {
		t.Errorf("got the changes %+v, want shop/ to stay and empty/ to go", changes)
	}
}

func TestKeptIdentitiesStayInTheirNamespace(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	id := createNamespace(b, namespace.Root, 1, "shop")
	replaced, disabled, enforced, group := fsmtest.NthID(1), fsmtest.NthID(2), fsmtest.NthID(3), fsmtest.NthID(4)
	put := func(c identity.EntityChange) { applyInside(b, id, &entity.PutEntity{Change: c}) }
	put(identity.EntityChange{ID: replaced, Create: true, Name: new("amy")})
	rw := b.MarkMoment(restore.RewindConfig{})
	put(identity.EntityChange{ID: replaced, Name: new("bob")})
	put(identity.EntityChange{ID: disabled, Create: true, Name: new("amy"), Disabled: new(true)})
	put(identity.EntityChange{ID: enforced, Create: true})
	applyInside(b, id, &entity.PutGroup{Change: identity.GroupChange{ID: group, Create: true}})
	method := b.PutMFAMethod("m")
	applyInside(b, id, method)
	applyInside(b, id, &loginmfa.PutMFAEnforcement{Enforcement: mfa.Enforcement{
		ID: "e", Name: "e", Methods: []string{"m"}, Entities: []string{enforced.String()}, Groups: []string{group.String()},
	}})
	b.Rewind(rw)
	if entities, groups := b.M.Identities().AllInNamespace(id); len(entities) != 3 || len(groups) != 1 {
		t.Errorf("got %d entities and %d groups in the namespace, want 3 and 1", len(entities), len(groups))
	}
}

// damagedFixture has a mount without its namespace, as a restore by release 0.8.0 leaves it.
func damagedFixture(t *testing.T) *fsmtest.Fixture {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.NamespaceVersion})
	mountKeys(b, namespace.Root, "t/", "keys")
	mt, _ := b.M.Mounts.Get("t/")
	storage := b.M.Mounts.Storage(mt.UUID)
	b.MustApply(&core.DisableMount{Path: mt.Path})
	mt.Path = fsmtest.NamespaceID(1).Key(mt.Path)
	new(core.EnableMount{Mount: mt}).Add(b.M)
	b.M.Mounts.SetStorage(mt.UUID, storage)
	b.M.RecountUsage()
	b.SnapshotAndRestore()
	return b
}

func TestKeysWithoutANamespaceGetALockedOne(t *testing.T) {
	for name, repair := range map[string]func(*fsmtest.Fixture){
		"upgrade": (*fsmtest.Fixture).UpgradeCluster,
		"snapshot, after the namespace was deleted": func(b *fsmtest.Fixture) {
			past := b.Clone()
			b.UpgradeCluster()
			b.MustApply(&core.DeleteNamespace{ID: fsmtest.NamespaceID(1)})
			finishDeletions(b)
			b.Restore(past, 10)
		},
		"moment before the upgrade": func(b *fsmtest.Fixture) {
			rw := b.MarkMoment(restore.RewindConfig{})
			b.UpgradeCluster()
			b.Rewind(rw)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b, id := damagedFixture(t), fsmtest.NamespaceID(1)
			repair(b)
			b.SnapshotAndRestore()
			wantKeysAt(b, "keys", "lost-"+string(id)+"/t/")
			b.WantStale(b.InNamespace(id, &core.DeleteRole{Name: "r"}))
			b.MustApply(&core.UnlockNamespace{ID: id})
			applyInside(b, id, &core.DeleteRole{Name: "r"})
		})
	}
}

func TestNamespaceFromBeforeItsLossGetsNoSettingsOfItsStandIn(t *testing.T) {
	b, id := fsmtest.NewFixture(t), fsmtest.NamespaceID(1)
	b.UpgradeCluster()
	b.MustApply(fsmtest.NewNamespace(1))
	b.MustApply(&core.AllowNamespace{ID: id, Allowance: namespace.Allowance{Addresses: []string{"::1"}}})
	damaged := damagedFixture(t)
	damaged.UpgradeCluster()
	restore.Merge(b.M, damaged.M, core.Way{})
	if n := b.M.Namespaces.Table.Get(id); n.HasLock() || n.Allowance.IsZero() {
		t.Errorf("got the namespace %+v, want its own allowance and no lock", n)
	}
}

func TestCheckNamesARowWithoutANamespace(t *testing.T) {
	m := damagedFixture(t).M
	m.Meta.Version = core.ClusterVersion
	const want = `mount "t/" belongs to the namespace 0000000000000001`
	if err := m.Check(); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}
