package leases_test

import (
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/storage"
)

func TestRestoreKeepsWhatRevokesLaterLeases(t *testing.T) {
	b := fsmtest.NewKeepingFixture(t)
	hook, db := b.EnableLeaseMount("hook/"), mount.Mount{Path: "db/", Type: "database", Accessor: "db_1", UUID: "db"}
	b.MustApply(&core.EnableMount{Caller: b.As(b.Root), Mount: db})
	b.MustApply(b.Transaction(db, fsmtest.Put("config/moved", `{"a":1}`), fsmtest.Put("config/rotated", `{"a":1}`), fsmtest.Put("config/same", `{"a":1}`)))
	earlier := b.IssueLease(db, b.Root, "creds/0", "")
	past := b.Clone()
	b.MustApply(b.Transaction(hook, fsmtest.Put("config", `{"a":3}`)))
	b.MustApply(b.Transaction(db, fsmtest.Put("config/moved", `{"place":1}`), fsmtest.Put("config/new", `{"a":2}`), fsmtest.Put("former/gone/0", "{}"),
		fsmtest.Put("config/rotated", `{"a":4}`)))
	later := []string{b.IssueLease(db, b.Root, "creds/1", ""), b.IssueLease(hook, b.Root, "leases/1", "")}

	report := b.Restore(past, 10)
	b.WantLeasesAlive(true, earlier)
	b.WantDue(later...)
	if !slices.ContainsFunc(report.Effects.Changes, func(c core.RestoreChange) bool {
		return c.Kind == leases.ChangeOfLease && c.Effect == core.RestoreRemoves && slices.Equal(c.Names, later)
	}) {
		t.Errorf("got %+v, want the end of the leases %q", report.Effects.Changes, later)
	}
	wantKept := func(mt mount.Mount, prefix, want string) {
		t.Helper()
		found := false
		ordered.At(b.M.Mounts.Stores, mt.UUID).Walk(prefix, func(_ string, e storage.Entry) bool {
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

	past = b.Clone()
	b.MustApply(b.Transaction(db, fsmtest.Put("config/rotated", `{"a":5}`)))
	b.Restore(past, 10)
	wantKept(db, "former/rotated-", `{"a":4}`)
}

func TestRestoreKeepsTheAddressesThatRevokeTheLeasesOfALaterNamespace(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	past, team := b.Clone(), fsmtest.NamespaceID(1)
	allowed := namespace.Allowance{Addresses: []string{"127.0.0.1:5432"}}
	b.MustApply(fsmtest.NewNamespace(1))
	b.MustApply(&core.AllowNamespace{ID: team, Allowance: allowed})
	later := b.IssueLease(b.EnableLeaseMount(team.Key("hook/")), b.Root, "leases/1", "")
	b.Restore(past, 10)
	b.WantDue(later)
	if got := b.M.Namespaces.Table.AllowanceOf(team); !got.Equal(allowed) {
		t.Errorf("got the allowance %+v, want %+v", got, allowed)
	}
}

// TestCountUnrevocableLeases checks that leases count as unrevocable if the snapshot lacks their
// keys.
func TestCountUnrevocableLeases(t *testing.T) {
	now, other := fsmtest.NewFixture(t), fsmtest.NewFixture(t)
	key := func(cluster string, term uint32) keyring.Key {
		return keyring.Key{Term: term, Cluster: cluster, Seal: keyring.SealID{1}, Sealed: []byte(cluster)}
	}
	now.M.Keys.Ring, other.M.Keys.Ring = now.M.Keys.Ring.With(key("now", 1)), other.M.Keys.Ring.With(key("other", 1))
	now.IssueLease(now.EnableLeaseMount("hook/"), now.Root, "leases/1", "")
	now.M.Meta.Cluster.ClusterID = "now"
	if n := leases.CountUnrevocableLeases(other.M, now.M); n != 1 {
		t.Errorf("%d leases are unrevocable, want 1", n)
	}
	if n := leases.CountUnrevocableLeases(now.Clone(), now.M); n != 0 {
		t.Errorf("%d leases are unrevocable by a snapshot of the cluster itself", n)
	}
	now.M.Keys.Ring = other.M.Keys.Ring // as after an earlier restore
	if n := leases.CountUnrevocableLeases(other.M, now.M); n != 0 {
		t.Errorf("%d leases are unrevocable by a snapshot with the same keys", n)
	}
}

func TestRewindRevivesNoLease(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	mt, owner := b.EnableLeaseMount("db/"), b.CreateToken(b.Root, nil)
	dropped, queued, kept := b.IssueLease(mt, owner, "a", "a"), b.IssueLease(mt, owner, "b", "b"), b.IssueLease(mt, b.Root, "c", "c")
	rw := b.MarkMoment(restore.RewindConfig{Before: "mistake"})
	b.MustApply(b.ForRequest("mistake", &core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: owner}}))
	b.FinishRevocation(dropped)
	later := b.IssueLease(mt, b.Root, "d", "d")
	report := b.Rewind(rw)
	b.WantAlive(true, owner)
	b.WantLeasesAlive(true, kept)
	b.WantLeasesAlive(false, dropped, queued, later)
	b.WantDue(queued, later)
	fsmtest.WantChanges(t, report, "lease omitted "+dropped+","+queued, "lease removed "+later)
}

func TestRestoresKeepTheRenewalOfALease(t *testing.T) {
	for _, toMoment := range []bool{false, true} {
		b := fsmtest.NewCurrentFixture(t)
		mt := b.EnableLeaseMount("db/")
		renewed, other := b.IssueLease(mt, b.Root, "a", "a"), b.IssueLease(mt, b.Root, "b", "b")
		past, rw := b.Clone(), b.MarkMoment(restore.RewindConfig{})
		b.MustApply(&leases.RenewLease{Step: *b.Transaction(mt), ID: renewed, Expires: b.At.Add(2 * time.Hour)})
		b.At = b.At.Add(90 * time.Minute)
		if b.MustApply(&core.Tick{}); toMoment {
			fsmtest.WantChanges(t, b.Rewind(rw))
		} else {
			fsmtest.WantChanges(t, b.Restore(past, 10))
		}
		b.WantLeasesAlive(true, renewed)
		b.WantLeasesAlive(false, other)
	}
}
