package fsm

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// fillCubbyholes adds tokens with the largest allowed entries until almost no room is left. The
// values share their memory.
func (b *fixture) fillCubbyholes(most int) (tokens int) {
	b.Helper()
	value := make([]byte, wrapping.MaxCubbyholeBytes-100)
	for ; len(value) > 1000; tokens++ {
		h := token.Hash{0xee, byte(tokens), byte(tokens >> 8)}
		if _, err := b.m.Tokens.Forest.Insert(&token.Record{Hash: h, Accessor: token.Accessor(fmt.Sprint("filler", tokens)), Type: token.Service, Path: "x", Created: b.at}, 0); err != nil {
			b.Fatal(err)
		}
		for len(value) > 1000 {
			if wrapping.Of(b.m).table.Put(h, "k", storage.Entry{Value: value, Version: b.m.Meta.Index}, most) == nil {
				break
			}
			value = value[:len(value)/2]
		}
	}
	return tokens
}

// TestFullCubbyholesLeaveRoomForWrapping checks that full cubbyholes block neither response
// wrapping nor small entries of other tokens.
func TestFullCubbyholesLeaveRoomForWrapping(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	n := b.fillCubbyholes(wrapping.MaxOwnCubbyholes)
	if r := b.apply(b.wrap(nil)); r.Code != 0 {
		t.Errorf("%d tokens have filled their cubbyholes; wrapping an answer for another: code %d %s", n, r.Code, r.Message)
	}
	b.writeCubbyhole(b.root, "small", "entry")
	b.wantRefused(core.Unavailable, "little room", &wrapping.WriteCubbyhole{Caller: b.as(b.root), Path: "p", Value: make([]byte, 1<<20)})
}

// TestWrappedResponsesAreBoundedPerCreator checks that the wrapped responses of one token are
// limited to a share, that unwrapping frees it, and that the shares survive a restore.
func TestWrappedResponsesAreBoundedPerCreator(t *testing.T) {
	largeTest(t)
	b := newFixture(t)
	b.upgradeCluster()
	creator, other := b.createToken(b.root, nil), b.createToken(b.root, func(r *token.Record) { r.Accessor = "other" })
	var made []token.Hash
	wrap := func(by token.Hash) core.Result {
		n := len(made)
		w := &wrapping.Wrap{Hash: token.Hash{0xdd, byte(n), byte(n >> 8)}, Accessor: token.Accessor(fmt.Sprint("wrapped", n)), Path: "sys/wrapping/wrap", TTL: time.Hour, Content: make([]byte, 1<<20), Creator: by}
		made = append(made, w.Hash)
		return b.apply(w)
	}
	r := wrap(creator)
	for ; r.Code == 0 && len(made) < 2*wrapping.MaxCubbyholes>>20; r = wrap(creator) {
	}
	if r.Code != core.Unavailable || !strings.Contains(r.Message, "that this token has made") || wrapping.Of(b.m).table.Size() > wrapping.MaxCubbyholes/7 {
		t.Errorf("after %d answers of 1 MiB: code %d %q, all take %d MiB", len(made), r.Code, r.Message, wrapping.Of(b.m).table.Size()>>20)
	}
	if r := wrap(other); r.Code != 0 {
		t.Errorf("wrapping an answer for another: code %d %s", r.Code, r.Message)
	}
	b.mustApply(&wrapping.Unwrap{Caller: b.as(b.root), Token: made[0]})
	if r := wrap(creator); r.Code != 0 {
		t.Errorf("after one was taken: code %d %s", r.Code, r.Message)
	}
	b.check()
	if again := restoreFrozen(t, b.m.Freeze()); wrapping.Of(again).table.Size() != wrapping.Of(b.m).table.Size() {
		t.Errorf("after a restore %d bytes, want %d", wrapping.Of(again).table.Size(), wrapping.Of(b.m).table.Size())
	}
}

// TestUnavailableCommandTakesNoUse checks that an unavailable command is not charged, with or
// without an idempotency key.
func TestUnavailableCommandTakesNoUse(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	limited := b.createToken(b.root, func(r *token.Record) { r.NumUses = 1 })
	b.fillCubbyholes(0)
	for range 3 {
		write := &wrapping.WriteCubbyhole{Caller: b.as(limited), Path: "p", Value: make([]byte, 1<<20)}
		for what, c := range map[string]core.Command{"plain": write, "under a key": b.once(1, write)} {
			if r := b.apply(c); r.Code != core.Unavailable || r.Caller != nil {
				t.Fatalf("%s: code %d, charged %v, want Unavailable and nothing charged", what, r.Code, r.Caller != nil)
			}
		}
	}
	if rec, ok := b.m.Lookup(limited, b.at); !ok || rec.UsesLeft != 1 {
		t.Errorf("alive %v with %d uses, want its one use", ok, rec.UsesLeft)
	}
}

// TestFewCallersLeaveRoomForIdempotencyKeys checks that a few callers cannot fill the idempotency
// table.
func TestFewCallersLeaveRoomForIdempotencyKeys(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	memo := make([]byte, idempotency.CallerBytes)
	result, err := core.AppendResults(nil, []core.Result{{}})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 60 {
		h := b.createToken(b.root, func(r *token.Record) { r.Accessor = token.Accessor(fmt.Sprint("a", i)) })
		rec, _ := b.m.Lookup(h, b.at)
		b.m.Dedup.Answers.Add(idempotency.Record{Caller: h, Accessor: rec.Accessor, Key: idempotency.Key{9}, At: b.at, Memo: memo, Result: result})
		if b.m.Dedup.Answers.OverShare(h) {
			break
		}
	}
	if b.m.Dedup.Answers.Full() {
		t.Error("the callers have used up everything")
	}
	rs := b.applyEntry(b.once(1, &core.PutRole{Caller: b.as(b.root)}))
	if rs[0].Code == core.Unavailable || rs[0].Code == core.TooMany {
		t.Errorf("another caller: code %d %s", rs[0].Code, rs[0].Message)
	}
}

// TestRepeatedRevocationsAreMerged checks that repeating a pending revocation adds no work.
func TestRepeatedRevocationsAreMerged(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	mt := b.enableLeaseMount("database/")
	leases := inputSize(3, 10) * leases.leaseStep
	b.issueLeases(mt, b.root, numbered("n", leases)...)
	entries := 0
	for ; entries < 3*leases/leases.leaseStep; entries++ {
		b.applyEntry(&core.RevokePrefix{Caller: b.as(b.root), Prefix: "database/none"}, &core.RevokePrefix{Caller: b.as(b.root), Prefix: "database"}, &core.RevokeForce{Caller: b.as(b.root), Prefix: "database"})
	}
	if revocations := len(leases.Of(b.m).Table.Freeze().PrefixRevocations()); revocations > 3 {
		t.Errorf("%d revocations wait after %d times the same revocations, want 3 at most", revocations, entries)
	}
	for ; b.m.ReclaimPending(); entries++ {
		b.applyEntry(&core.Tick{})
	}
	if most := 8 * leases / leases.leaseStep; entries > most {
		t.Errorf("%d entries until nothing is pending, want %d at most", entries, most)
	}
	if got := leases.Of(b.m).Table.RevocationCounts().Pending; got != leases {
		t.Errorf("%d leases are being revoked, want %d", got, leases)
	}
	b.check()
}

// TestLifetimesAreCapped checks that lifetimes that would overflow token.Instant are capped at
// MaxLife.
func TestLifetimesAreCapped(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	const age = 250 * 365 * 24 * time.Hour
	long := b.mustApply(b.createCommand(b.root, func(r *token.Record) { r.TTL, r.Period = age, age })).Token
	if want := b.at.Add(core.MaxLife); long.Deadline != want {
		t.Errorf("the deadline is %d, want %d", long.Deadline, want)
	}
	short := b.createToken(b.root, nil)
	r := b.mustApply(&core.RenewToken{Caller: b.as(b.root), Target: core.Target{Token: short}, Increment: 2 * time.Hour, DefaultTTL: time.Hour, MaxTTL: age})
	if r.Granted != 2*time.Hour {
		t.Errorf("under a maximum of 250 years %v were granted, want 2h", r.Granted)
	}
	mt := b.enableLeaseMount("hook/")
	step, draft := b.draft(mt, b.root, "x", "")
	draft.TTL, draft.MaxTTL = age, age
	b.mustApply(&leases.IssueLease{step, draft})
	b.wantLeasesAlive(true, draft.ID)
	b.wantAlive(true, long.Hash, short)
}

// TestListingIsSummedOnce checks that logins reuse the digest of a long listing until it changes.
func TestListingIsSummedOnce(t *testing.T) {
	b := newFixture(t)
	mt := b.enableAuthMount("ldap")
	var s storage.Store
	for i := range 5000 {
		s = s.Put(fmt.Sprint("group/", i), storage.Entry{Version: 1})
	}
	b.m.Mounts.SetStorage(mt.UUID, s)
	step := b.transaction(mt)
	step.Listed = []core.Listing{{Prefix: "group/", Sum: s.SumOf("group/")}}
	if n := testing.AllocsPerRun(10, func() {
		if step.Conflicts(b.m) {
			t.Fatal("the names have not changed")
		}
	}); n > 10 {
		t.Errorf("%v allocations for each login, want none for the names", n)
	}
	b.mustApply(b.transaction(mt, put("group/new", "x")))
	step.Caller.Epoch = b.m.Epoch()
	b.wantStale(step)
}
