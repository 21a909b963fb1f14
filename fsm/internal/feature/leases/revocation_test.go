package leases_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
)

// TestRevocationsOfOneResourceAreOrdered checks that the revocations of one resource are due one at
// a time, in order, and do not block other resources.
func TestRevocationsOfOneResourceAreOrdered(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableLeaseMount("hook/")
	var ids []string
	for i := range 4 {
		ids = append(ids, b.IssueLease(mt, b.Root, fmt.Sprint("leases/", i), "r"))
	}
	alone := b.IssueLease(mt, b.Root, "leases/x", "s")
	for _, i := range []int{2, 0, 3} {
		b.MustApply(&leases.RevokeLease{Caller: b.As(b.Root), ID: ids[i]})
	}
	b.MustApply(&leases.RevokeLease{Caller: b.As(b.Root), ID: alone})
	b.WantDue(ids[2], alone)
	b.SnapshotAndRestore()
	b.WantDue(ids[2], alone)
	failRevocation(b, ids[2], false)
	b.WantDue(alone) // the head waits, and so do those behind it
	b.At = b.At.Add(time.Minute)
	b.WantDue(alone, ids[2])
	failRevocation(b, ids[2], true) // a parked revocation blocks no others
	b.WantDue(ids[0], alone)
	b.SnapshotAndRestore()
	b.WantDue(ids[0], alone)
	b.MustApply(&leases.RetryRevocation{Caller: b.As(b.Root), ID: ids[2]})
	b.WantDue(alone, ids[2])   // it is the first again
	b.FinishRevocation(ids[0]) // its attempt was in progress
	b.FinishRevocation(ids[2])
	b.WantDue(ids[3], alone)
	b.FinishRevocation(alone)
	b.FinishRevocation(ids[3])
	b.WantDue()
	b.WantLeasesAlive(true, ids[1])
}

// TestResultsCountOnce checks that duplicate and late reports of a worker have no effect.
func TestResultsCountOnce(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableLeaseMount("hook/")
	id := b.IssueLease(mt, b.Root, "leases/1", "")
	b.MustApply(&leases.FinishRevocation{ID: id, Turn: 1}) // not revoked: no effect
	b.WantLeasesAlive(true, id)
	b.MustApply(&leases.RevokeLease{Caller: b.As(b.Root), ID: id})
	r, _ := leases.Of(b.M).Revocation(id)
	turn := r.Revocation.Turn
	fail := &leases.FailRevocation{ID: id, Turn: turn, Error: strings.Repeat("é", lease.MaxError), Wait: time.Minute}
	if b.MustApply(fail).Count != 1 || b.MustApply(fail).Count != 0 {
		t.Error("a failure that came twice counted twice, or not at all")
	}
	b.MustApply(&leases.FinishRevocation{ID: id, Turn: turn + 1})
	r, ok := leases.Of(b.M).Revocation(id)
	if v := r.Revocation; !ok || v.Attempts != 1 || len(v.Error) > lease.MaxError || v.Next != b.At.Add(time.Minute) {
		t.Errorf("after one failure %+v", v)
	}
	if got := leases.Of(b.M).CountRevocations(b.At); got != (lease.RevocationCounts{Retrying: 1}) {
		t.Errorf("counts %+v, want one that is retried", got)
	}
	b.MustApply(&leases.FinishRevocation{ID: id, Turn: turn})
	b.MustApply(&leases.FinishRevocation{ID: id, Turn: turn})
	b.WantRefused(core.NotFound, "no revocation", &leases.RetryRevocation{Caller: b.As(b.Root), ID: id})
	if got := leases.Of(b.M).CountRevocations(b.At); got != (lease.RevocationCounts{}) {
		t.Errorf("counts %+v, want nothing", got)
	}
}

// TestPrefixRevokesLeasesImmediately checks that a prefix revocation ends any number of leases in
// one step, queues them later, and spares newer leases.
func TestPrefixRevokesLeasesImmediately(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableLeaseMount("hook/")
	const n = leases.LeaseStep + 300
	ids := b.IssueLeases(mt, b.Root, fsmtest.Numbered("a/", n)...)
	other := b.IssueLease(mt, b.Root, "ab/1", "")
	b.MustApply(&core.RevokePrefix{Caller: b.As(b.Root), Prefix: "hook/a/"})
	b.WantLeasesAlive(false, ids...)
	if got := leases.Of(b.M).CountRevocations(b.At); got.Pending != n {
		t.Errorf("%d revocations, want %d", got.Pending, n)
	}
	if !b.M.ReclaimPending() {
		t.Error("nothing is left to do after one step")
	}
	late := b.IssueLease(mt, b.Root, "a/0000-late", "")
	b.SnapshotAndRestore()
	b.MustApply(&core.Tick{})
	b.WantLeasesAlive(true, late, other)
	if got := len(b.DueRevocations()); got != n || b.M.ReclaimPending() {
		t.Errorf("%d are due, want %d; more to do: %v", got, n, b.M.ReclaimPending())
	}
	b.MustApply(&core.RevokePrefix{Caller: b.As(b.Root), Prefix: late})
	b.WantLeasesAlive(false, late)
}

// TestRevokeForce checks that a forced revocation is deleted after one more attempt.
func TestRevokeForce(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableLeaseMount("hook/")
	parked, alive := b.IssueLease(mt, b.Root, "leases/1", "r"), b.IssueLease(mt, b.Root, "leases/2", "r")
	h := b.CreateToken(b.Root, func(r *token.Record) { r.Path = "hook/leases/login" })
	b.MustApply(&leases.RevokeLease{Caller: b.As(b.Root), ID: parked})
	failRevocation(b, parked, true)
	b.WantDue()
	b.WantRefused(core.Invalid, "a prefix is needed", &core.RevokeForce{Caller: b.As(b.Root), Prefix: "/"})
	b.MustApply(&core.RevokeForce{Caller: b.As(b.Root), Prefix: "hook/leases"})
	b.WantAlive(false, h)
	b.WantLeasesAlive(false, alive)
	b.WantDue(parked)
	failRevocation(b, parked, true)
	b.WantDue(alive)
	failRevocation(b, alive, false)
	b.WantDue()
	if n := len(leases.Of(b.M).Revocations("", 10, b.At, anyLease)); n != 0 {
		t.Errorf("%d revocations are left", n)
	}
}

// TestDisabledMountKeepsStorageForRevocations checks that the storage stays until the last
// revocation is finished.
func TestDisabledMountKeepsStorageForRevocations(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableLeaseMount("hook/")
	b.MustApply(b.Transaction(mt, fsmtest.Put("config", "secret")))
	one, two := b.IssueLease(mt, b.Root, "leases/1", ""), b.IssueLease(mt, b.Root, "leases/2", "")
	b.MustApply(&core.DisableMount{Caller: b.As(b.Root), Path: "hook/"})
	b.WantLeasesAlive(false, one, two)
	if _, there := b.M.Mounts.Get("hook/"); there {
		t.Error("the mount is still there")
	}
	again := b.EnableLeaseMount("hook/")
	b.WantRefused(core.Invalid, "UUID", &core.EnableMount{Caller: b.As(b.Root), Mount: mount.Mount{Path: "x/", Type: "webhook", UUID: mt.UUID, Accessor: "x"}})
	b.SnapshotAndRestore()
	b.WantDue(one, two)
	b.WantStorage(mt, "config=secret")
	if r, _ := leases.Of(b.M).Revocation(one); r.Mount.UUID != mt.UUID || r.Mount.Type != "webhook" {
		t.Errorf("revocation of mount %+v", r.Mount)
	}
	b.FinishRevocation(one)
	b.WantStorage(mt, "config=secret")
	b.MustApply(&core.RevokeForce{Caller: b.As(b.Root), Prefix: "hook"})
	failRevocation(b, two, true)
	b.WantStorage(mt)
	b.WantLeasesAlive(true, b.IssueLease(again, b.Root, "leases/1", ""))
}

func TestMovedMountRevokesItsLeases(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableLeaseMount("hook/")
	b.MustApply(b.Transaction(mt, fsmtest.Put("config", "secret")))
	id := b.IssueLease(mt, b.Root, "leases/1", "")
	b.MustApply(&core.MoveMount{Caller: b.As(b.Root), From: "hook/", To: "other/"})
	b.WantLeasesAlive(false, id)
	b.WantDue(id)
	b.WantStorage(mt, "config=secret")
	mt.Path = "other/"
	b.WantLeasesAlive(true, b.IssueLease(mt, b.Root, "leases/1", ""))
}

func TestListingLeases(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableLeaseMount("hook/")
	h := b.CreateToken(b.Root, nil)
	for _, name := range []string{"a/1", "a/2", "a/b/3", "c/4"} {
		b.IssueLease(mt, h, name, "")
	}
	b.BeginLease(mt, h, "intent/1")
	dead := b.IssueLease(mt, b.Root, "dead/1", "")
	b.MustApply(&leases.RevokeLease{Caller: b.As(b.Root), ID: dead})
	for prefix, want := range map[string]string{"": "auth/ hook/", "hook/": "a/ c/", "hook/a/": "1 2 b/", "hook/a/b/": "3", "hook/dead/": ""} {
		if got := strings.Join(leases.List(b.M.Freeze(), prefix, b.At), " "); got != want {
			t.Errorf("below %q: %q, want %q", prefix, got, want)
		}
	}
	if got := leases.Of(b.M).CountByMount(b.At); len(got) != 1 || got["hook/"] != 4 {
		t.Errorf("counts %v, want 4 of hook/", got)
	}
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
	if got := leases.List(b.M.Freeze(), "hook/", b.At); len(got) != 0 {
		t.Errorf("after the token's death %q", got)
	}
	b.MustApply(&core.Tick{})
	rows := leases.Of(b.M).Revocations("hook/a/1", 3, b.At, anyLease)
	var ids []string
	for _, r := range rows {
		ids = append(ids, r.ID)
	}
	if got := strings.Join(ids, " "); got != "hook/a/2 hook/a/b/3 hook/c/4" {
		t.Errorf("a page of revocations: %q", got)
	}
}

// TestRestoreRevokesNewerLeases checks that leases that the snapshot lacks are revoked
// instead of forgotten.
func TestRestoreRevokesNewerLeases(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableLeaseMount("hook/")
	old := b.IssueLease(mt, b.Root, "leases/old", "")
	past := b.Clone()
	late := b.EnableLeaseMount("late/")
	b.MustApply(b.Transaction(late, fsmtest.Put("config", "secret")))
	one, two, intent := b.IssueLease(mt, b.Root, "leases/new", "r"), b.IssueLease(late, b.Root, "leases/new", "r"), b.BeginLease(late, b.Root, "leases/x")
	restore.Merge(past, b.M, core.Way{})
	b.M = past
	b.Check()
	b.WantLeasesAlive(true, old)
	b.WantLeasesAlive(false, one, two)
	b.WantDue(one, two)
	b.WantStorage(late, "config=secret")
	b.At = b.At.Add(lease.IntentLife)
	b.WantDue(one, two, intent)
	b.SnapshotAndRestore()
	b.FinishRevocation(one)
	b.FinishRevocation(two)
	b.FinishRevocation(intent)
	b.WantStorage(late)
}

// TestTreeWithLeasesDiesInOneStep checks that the leases of a large tree die immediately and are
// queued in bounded steps.
func TestTreeWithLeasesDiesInOneStep(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableLeaseMount("hook/")
	parent := b.CreateToken(b.Root, nil)
	var ids []string
	for i := range 10 {
		h := b.CreateToken(parent, nil)
		ids = append(ids, b.IssueLeases(mt, h, fsmtest.Numbered(fmt.Sprint("leases/", i), 100)...)...)
	}
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: parent}})
	b.WantLeasesAlive(false, ids...)
	if n := leases.Of(b.M).CountRevocations(b.At).Pending; n != len(ids) {
		t.Errorf("%d revocations, want %d", n, len(ids))
	}
	if got := len(b.DueRevocations()); got != leases.LeaseStep {
		t.Errorf("%d are due after one step, want %d", got, leases.LeaseStep)
	}
	b.SnapshotAndRestore()
	b.MustApply(&core.Tick{})
	if got := len(b.DueRevocations()); got != len(ids) || b.M.ReclaimPending() {
		t.Errorf("%d are due after two steps, want %d", got, len(ids))
	}
}

// TestRepeatedRevocationsAreMerged checks that repeating a pending revocation adds no work.
func TestRepeatedRevocationsAreMerged(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	mt := b.EnableLeaseMount("database/")
	count := fsmtest.InputSize(3, 10) * leases.LeaseStep
	b.IssueLeases(mt, b.Root, fsmtest.Numbered("n", count)...)
	entries := 0
	for ; entries < 3*count/leases.LeaseStep; entries++ {
		b.ApplyEntry(&core.RevokePrefix{Caller: b.As(b.Root), Prefix: "database/none"}, &core.RevokePrefix{Caller: b.As(b.Root), Prefix: "database"}, &core.RevokeForce{Caller: b.As(b.Root), Prefix: "database"})
	}
	if revocations := len(leases.Of(b.M).Table.Freeze().PrefixRevocations()); revocations > 3 {
		t.Errorf("%d revocations wait after %d times the same revocations, want 3 at most", revocations, entries)
	}
	for ; b.M.ReclaimPending(); entries++ {
		b.ApplyEntry(&core.Tick{})
	}
	if most := 8 * count / leases.LeaseStep; entries > most {
		t.Errorf("%d entries until nothing is pending, want %d at most", entries, most)
	}
	if got := leases.Of(b.M).Table.RevocationCounts().Pending; got != count {
		t.Errorf("%d leases are being revoked, want %d", got, count)
	}
	b.Check()
}
