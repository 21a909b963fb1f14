package core_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

func TestLockSurvivesASnapshotAndExpires(t *testing.T) {
	b := fsmtest.NewFixture(t)
	h := b.CreateToken(b.Root, func(r *token.Record) { r.DisplayName, r.NumUses = "ci", 2 })
	put := &core.PutLock{Caller: b.As(b.Root), Lock: core.Lock{Name: "l", Filter: `display_name == "ci"`, Until: b.At.Add(time.Minute)}}
	b.WantRefused(core.Invalid, "cluster version", put)
	b.UpgradeCluster()
	b.MustApply(put)
	b.MustApply(&core.PutLock{Lock: core.Lock{Name: "other", Filter: `role == "none"`}})
	b.SnapshotAndRestore()
	b.WantStale(&core.UseToken{Caller: b.As(h), AnyEpoch: true})
	if n := testing.AllocsPerRun(100, func() { b.M.Tokens.Status(b.Root, b.At) }); n != 0 {
		t.Errorf("%v allocations for a token that is not locked, want 0", n)
	}
	if b.At = b.M.Tokens.NextLockDeadline(); b.At != put.Lock.Until {
		t.Fatalf("the next deadline is %d, want %d", b.At, put.Lock.Until)
	}
	if r := b.MustApply(&core.UseToken{Caller: b.As(h)}); r.Caller.UsesLeft != 1 || len(b.M.Tokens.FilterLocks) != 1 {
		t.Errorf("%d uses and %d locks are left, want 1 and 1", r.Caller.UsesLeft, len(b.M.Tokens.FilterLocks))
	}
	b.WantRefused(core.Invalid, "has passed", put)
}

// TestDeadWrappingTokenIsNotLocked unwraps a token that is expired, but not reclaimed.
func TestDeadWrappingTokenIsNotLocked(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: 2})
	w := b.Wrap(nil)
	b.MustApply(w)
	b.MustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: `path == "auth/ci/login"`}})
	b.At = b.At.Add(w.TTL)
	b.WantStale(&wrapping.Unwrap{Token: w.Hash})
	b.UpgradeCluster()
	b.WantRefused(core.Invalid, wrapping.NotWrapping, &wrapping.Unwrap{Token: w.Hash})
}

func TestLocksAreBounded(t *testing.T) {
	for text, most := range map[string]int{`role == "r"`: core.MaxLocks, `role matches "^r+$"`: core.MaxLockPatterns} {
		b := fsmtest.NewFixture(t)
		b.UpgradeCluster()
		for i := range most {
			b.MustApply(&core.PutLock{Lock: core.Lock{Name: fmt.Sprint(i), Filter: text}})
		}
		b.WantRefused(core.Invalid, "at most", &core.PutLock{Lock: core.Lock{Name: "more", Filter: text}})
		b.MustApply(&core.PutLock{Lock: core.Lock{Name: "0", Filter: text, Reason: "replaced"}})
	}
}

func TestLastUseSurvivesARestore(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	h := b.CreateToken(b.Root, nil)
	record := func(at forest.UnixSeconds) {
		b.MustApply(&core.RecordUses{Uses: []core.Use{{h, at}, {token.Hash{0xee}, at}}})
	}
	wantLastUse := func(m *core.Machine, want forest.UnixSeconds) {
		t.Helper()
		if got := m.Tokens.Status(h, b.At).LastUsed; got != want.Instant() {
			t.Errorf("last used at %d, want %d", got, want.Instant())
		}
	}
	first := forest.SecondsOf(b.At)
	record(first)
	record(first - 1)
	frozen := b.M.Freeze()
	b.At = b.At.Add(time.Minute)
	record(first + 3600) // from a node whose clock is ahead
	second := forest.SecondsOf(b.M.Now(0))
	wantLastUse(b.M, second)

	past := fsmtest.RestoreFrozen(t, frozen)
	wantLastUse(past, first)
	restore.Merge(past, b.M, core.Way{})
	wantLastUse(past, second)

	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
	h = b.CreateToken(b.Root, nil) // takes the slot of the revoked token
	wantLastUse(b.M, 0)
}
