package fsm

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
)

// TestRevocationsOfOneResourceAreOrdered checks that the revocations of one resource are due one at
// a time, in order, and do not block other resources.
func TestRevocationsOfOneResourceAreOrdered(t *testing.T) {
	b := newFixture(t)
	mt := b.enableLeaseMount("hook/")
	var ids []string
	for i := range 4 {
		ids = append(ids, b.issueLease(mt, b.root, fmt.Sprint("leases/", i), "r"))
	}
	alone := b.issueLease(mt, b.root, "leases/x", "s")
	for _, i := range []int{2, 0, 3} {
		b.mustApply(&leases.RevokeLease{Caller: b.as(b.root), ID: ids[i]})
	}
	b.mustApply(&leases.RevokeLease{Caller: b.as(b.root), ID: alone})
	b.wantDue(ids[2], alone)
	b.snapshotAndRestore()
	b.wantDue(ids[2], alone)
	b.failRevocation(ids[2], false)
	b.wantDue(alone) // the head waits, and so do those behind it
	b.at = b.at.Add(time.Minute)
	b.wantDue(alone, ids[2])
	b.failRevocation(ids[2], true) // a parked revocation blocks no others
	b.wantDue(ids[0], alone)
	b.snapshotAndRestore()
	b.wantDue(ids[0], alone)
	b.mustApply(&leases.RetryRevocation{Caller: b.as(b.root), ID: ids[2]})
	b.wantDue(alone, ids[2])   // it is the first again
	b.finishRevocation(ids[0]) // its attempt was in progress
	b.finishRevocation(ids[2])
	b.wantDue(ids[3], alone)
	b.finishRevocation(alone)
	b.finishRevocation(ids[3])
	b.wantDue()
	b.wantLeasesAlive(true, ids[1])
}

// TestResultsCountOnce checks that duplicate and late reports of a worker have no effect.
func TestResultsCountOnce(t *testing.T) {
	b := newFixture(t)
	mt := b.enableLeaseMount("hook/")
	id := b.issueLease(mt, b.root, "leases/1", "")
	b.mustApply(&leases.FinishRevocation{ID: id, Turn: 1}) // not revoked: no effect
	b.wantLeasesAlive(true, id)
	b.mustApply(&leases.RevokeLease{Caller: b.as(b.root), ID: id})
	r, _ := leases.Of(b.m).Revocation(id)
	turn := r.Revocation.Turn
	fail := &leases.FailRevocation{ID: id, Turn: turn, Error: strings.Repeat("é", lease.MaxError), Wait: time.Minute}
	if b.mustApply(fail).Count != 1 || b.mustApply(fail).Count != 0 {
		t.Error("a failure that came twice counted twice, or not at all")
	}
	b.mustApply(&leases.FinishRevocation{ID: id, Turn: turn + 1})
	r, ok := leases.Of(b.m).Revocation(id)
	if v := r.Revocation; !ok || v.Attempts != 1 || len(v.Error) > lease.MaxError || v.Next != b.at.Add(time.Minute) {
		t.Errorf("after one failure %+v", v)
	}
	if got := leases.Of(b.m).CountRevocations(b.at); got != (lease.RevocationCounts{Retrying: 1}) {
		t.Errorf("counts %+v, want one that is retried", got)
	}
	b.mustApply(&leases.FinishRevocation{ID: id, Turn: turn})
	b.mustApply(&leases.FinishRevocation{ID: id, Turn: turn})
	b.wantRefused(core.NotFound, "no revocation", &leases.RetryRevocation{Caller: b.as(b.root), ID: id})
	if got := leases.Of(b.m).CountRevocations(b.at); got != (lease.RevocationCounts{}) {
		t.Errorf("counts %+v, want nothing", got)
	}
}

// TestPrefixRevokesLeasesImmediately checks that a prefix revocation ends any number of leases in
// one step, queues them later, and spares newer leases.
func TestPrefixRevokesLeasesImmediately(t *testing.T) {
	b := newFixture(t)
	mt := b.enableLeaseMount("hook/")
	const n = leases.leaseStep + 300
	ids := b.issueLeases(mt, b.root, numbered("a/", n)...)
	other := b.issueLease(mt, b.root, "ab/1", "")
	b.mustApply(&core.RevokePrefix{Caller: b.as(b.root), Prefix: "hook/a/"})
	b.wantLeasesAlive(false, ids...)
	if got := leases.Of(b.m).CountRevocations(b.at); got.Pending != n {
		t.Errorf("%d revocations, want %d", got.Pending, n)
	}
	if !b.m.ReclaimPending() {
		t.Error("nothing is left to do after one step")
	}
	late := b.issueLease(mt, b.root, "a/0000-late", "")
	b.snapshotAndRestore()
	b.mustApply(&core.Tick{})
	b.wantLeasesAlive(true, late, other)
	if got := len(b.dueRevocations()); got != n || b.m.ReclaimPending() {
		t.Errorf("%d are due, want %d; more to do: %v", got, n, b.m.ReclaimPending())
	}
	b.mustApply(&core.RevokePrefix{Caller: b.as(b.root), Prefix: late})
	b.wantLeasesAlive(false, late)
}

// TestRevokeForce checks that a forced revocation is deleted after one more attempt.
func TestRevokeForce(t *testing.T) {
	b := newFixture(t)
	mt := b.enableLeaseMount("hook/")
	parked, alive := b.issueLease(mt, b.root, "leases/1", "r"), b.issueLease(mt, b.root, "leases/2", "r")
	h := b.createToken(b.root, func(r *token.Record) { r.Path = "hook/leases/login" })
	b.mustApply(&leases.RevokeLease{Caller: b.as(b.root), ID: parked})
	b.failRevocation(parked, true)
	b.wantDue()
	b.wantRefused(core.Invalid, "a prefix is needed", &core.RevokeForce{Caller: b.as(b.root), Prefix: "/"})
	b.mustApply(&core.RevokeForce{Caller: b.as(b.root), Prefix: "hook/leases"})
	b.wantAlive(false, h)
	b.wantLeasesAlive(false, alive)
	b.wantDue(parked)
	b.failRevocation(parked, true)
	b.wantDue(alive)
	b.failRevocation(alive, false)
	b.wantDue()
	if n := len(leases.Of(b.m).Revocations("", 10, b.at, anyLease)); n != 0 {
		t.Errorf("%d revocations are left", n)
	}
}

// TestDisabledMountKeepsStorageForRevocations checks that the storage stays until the last
// revocation is finished.
func TestDisabledMountKeepsStorageForRevocations(t *testing.T) {
	b := newFixture(t)
	mt := b.enableLeaseMount("hook/")
	b.mustApply(b.transaction(mt, put("config", "secret")))
	one, two := b.issueLease(mt, b.root, "leases/1", ""), b.issueLease(mt, b.root, "leases/2", "")
	b.mustApply(&core.DisableMount{Caller: b.as(b.root), Path: "hook/"})
	b.wantLeasesAlive(false, one, two)
	if _, there := b.m.Mounts.Get("hook/"); there {
		t.Error("the mount is still there")
	}
	again := b.enableLeaseMount("hook/")
	b.wantRefused(core.Invalid, "UUID", &core.EnableMount{Caller: b.as(b.root), Mount: mount.Mount{Path: "x/", Type: "webhook", UUID: mt.UUID, Accessor: "x"}})
	b.snapshotAndRestore()
	b.wantDue(one, two)
	b.wantStorage(mt, "config=secret")
	if r, _ := leases.Of(b.m).Revocation(one); r.Mount.UUID != mt.UUID || r.Mount.Type != "webhook" {
		t.Errorf("revocation of mount %+v", r.Mount)
	}
	b.finishRevocation(one)
	b.wantStorage(mt, "config=secret")
	b.mustApply(&core.RevokeForce{Caller: b.as(b.root), Prefix: "hook"})
	b.failRevocation(two, true)
	b.wantStorage(mt)
	b.wantLeasesAlive(true, b.issueLease(again, b.root, "leases/1", ""))
}

func TestMovedMountRevokesItsLeases(t *testing.T) {
	b := newFixture(t)
	mt := b.enableLeaseMount("hook/")
	b.mustApply(b.transaction(mt, put("config", "secret")))
	id := b.issueLease(mt, b.root, "leases/1", "")
	b.mustApply(&core.MoveMount{Caller: b.as(b.root), From: "hook/", To: "other/"})
	b.wantLeasesAlive(false, id)
	b.wantDue(id)
	b.wantStorage(mt, "config=secret")
	mt.Path = "other/"
	b.wantLeasesAlive(true, b.issueLease(mt, b.root, "leases/1", ""))
}

func TestListingLeases(t *testing.T) {
	b := newFixture(t)
	mt := b.enableLeaseMount("hook/")
	h := b.createToken(b.root, nil)
	for _, name := range []string{"a/1", "a/2", "a/b/3", "c/4"} {
		b.issueLease(mt, h, name, "")
	}
	b.beginLease(mt, h, "intent/1")
	dead := b.issueLease(mt, b.root, "dead/1", "")
	b.mustApply(&leases.RevokeLease{Caller: b.as(b.root), ID: dead})
	for prefix, want := range map[string]string{"": "auth/ hook/", "hook/": "a/ c/", "hook/a/": "1 2 b/", "hook/a/b/": "3", "hook/dead/": ""} {
		if got := strings.Join(leases.List(b.m.Freeze(), prefix, b.at), " "); got != want {
			t.Errorf("below %q: %q, want %q", prefix, got, want)
		}
	}
	if got := leases.Of(b.m).CountByMount(b.at); len(got) != 1 || got["hook/"] != 4 {
		t.Errorf("counts %v, want 4 of hook/", got)
	}
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}})
	if got := leases.List(b.m.Freeze(), "hook/", b.at); len(got) != 0 {
		t.Errorf("after the token's death %q", got)
	}
	b.mustApply(&core.Tick{})
	rows := leases.Of(b.m).Revocations("hook/a/1", 3, b.at, anyLease)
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
	b := newFixture(t)
	mt := b.enableLeaseMount("hook/")
	old := b.issueLease(mt, b.root, "leases/old", "")
	past := b.clone()
	late := b.enableLeaseMount("late/")
	b.mustApply(b.transaction(late, put("config", "secret")))
	one, two, intent := b.issueLease(mt, b.root, "leases/new", "r"), b.issueLease(late, b.root, "leases/new", "r"), b.beginLease(late, b.root, "leases/x")
	past.MergeClusterState(b.m)
	b.m = past
	b.check()
	b.wantLeasesAlive(true, old)
	b.wantLeasesAlive(false, one, two)
	b.wantDue(one, two)
	b.wantStorage(late, "config=secret")
	b.at = b.at.Add(lease.IntentLife)
	b.wantDue(one, two, intent)
	b.snapshotAndRestore()
	b.finishRevocation(one)
	b.finishRevocation(two)
	b.finishRevocation(intent)
	b.wantStorage(late)
}

// TestTreeWithLeasesDiesInOneStep checks that the leases of a large tree die immediately and are
// queued in bounded steps.
func TestTreeWithLeasesDiesInOneStep(t *testing.T) {
	b := newFixture(t)
	mt := b.enableLeaseMount("hook/")
	parent := b.createToken(b.root, nil)
	var ids []string
	for i := range 10 {
		h := b.createToken(parent, nil)
		ids = append(ids, b.issueLeases(mt, h, numbered(fmt.Sprint("leases/", i), 100)...)...)
	}
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: parent}})
	b.wantLeasesAlive(false, ids...)
	if n := leases.Of(b.m).CountRevocations(b.at).Pending; n != len(ids) {
		t.Errorf("%d revocations, want %d", n, len(ids))
	}
	if got := len(b.dueRevocations()); got != leases.leaseStep {
		t.Errorf("%d are due after one step, want %d", got, leases.leaseStep)
	}
	b.snapshotAndRestore()
	b.mustApply(&core.Tick{})
	if got := len(b.dueRevocations()); got != len(ids) || b.m.ReclaimPending() {
		t.Errorf("%d are due after two steps, want %d", got, len(ids))
	}
}
