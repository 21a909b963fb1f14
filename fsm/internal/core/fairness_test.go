package core_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// TestFewCallersLeaveRoomForIdempotencyKeys checks that a few callers cannot fill the idempotency
// table.
func TestFewCallersLeaveRoomForIdempotencyKeys(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	memo := make([]byte, idempotency.CallerBytes)
	result, err := core.AppendResults(nil, []core.Result{{}})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 60 {
		h := b.CreateToken(b.Root, func(r *token.Record) { r.Accessor = token.Accessor(fmt.Sprint("a", i)) })
		rec, _ := b.M.Lookup(h, b.At)
		b.M.Dedup.Answers.Add(idempotency.Record{Caller: h, Accessor: rec.Accessor, Key: idempotency.Key{9}, At: b.At, Memo: memo, Result: result})
		if b.M.Dedup.Answers.OverShare(h) {
			break
		}
	}
	if b.M.Dedup.Answers.Full() {
		t.Error("the callers have used up everything")
	}
	rs := b.ApplyEntry(b.Once(1, &core.PutRole{Caller: b.As(b.Root)}))
	if rs[0].Code == core.Unavailable || rs[0].Code == core.TooMany {
		t.Errorf("another caller: code %d %s", rs[0].Code, rs[0].Message)
	}
}

// TestLifetimesAreCapped checks that lifetimes that would overflow token.Instant are capped at
// MaxLife.
func TestLifetimesAreCapped(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	const age = 250 * 365 * 24 * time.Hour
	long := b.MustApply(b.CreateCommand(b.Root, func(r *token.Record) { r.TTL, r.Period = age, age })).Token
	if want := b.At.Add(core.MaxLife); long.Deadline != want {
		t.Errorf("the deadline is %d, want %d", long.Deadline, want)
	}
	short := b.CreateToken(b.Root, nil)
	r := b.MustApply(&core.RenewToken{Caller: b.As(b.Root), Target: core.Target{Token: short}, Increment: 2 * time.Hour, DefaultTTL: time.Hour, MaxTTL: age})
	if r.Granted != 2*time.Hour {
		t.Errorf("under a maximum of 250 years %v were granted, want 2h", r.Granted)
	}
	mt := b.EnableLeaseMount("hook/")
	step, draft := b.Draft(mt, b.Root, "x", "")
	draft.TTL, draft.MaxTTL = age, age
	b.MustApply(&leases.IssueLease{Step: step, Draft: draft})
	b.WantLeasesAlive(true, draft.ID)
	b.WantAlive(true, long.Hash, short)
}

// TestListingIsSummedOnce checks that logins reuse the digest of a long listing until it changes.
func TestListingIsSummedOnce(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableAuthMount("ldap")
	var s storage.Store
	for i := range 5000 {
		s = s.Put(fmt.Sprint("group/", i), storage.Entry{Version: 1})
	}
	b.M.Mounts.SetStorage(mt.UUID, s)
	step := b.Transaction(mt)
	step.Listed = []core.Listing{{Prefix: "group/", Sum: s.SumOf("group/")}}
	if n := testing.AllocsPerRun(10, func() {
		if step.Conflicts(b.M) {
			t.Fatal("the names have not changed")
		}
	}); n > 10 {
		t.Errorf("%v allocations for each login, want none for the names", n)
	}
	b.MustApply(b.Transaction(mt, fsmtest.Put("group/new", "x")))
	step.Caller.Epoch = b.M.Epoch()
	b.WantStale(step)
}
