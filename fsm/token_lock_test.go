package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/token"
)

func TestLockSurvivesASnapshotAndExpires(t *testing.T) {
	b := newFixture(t)
	h := b.createToken(b.root, func(r *token.Record) { r.DisplayName, r.NumUses = "ci", 2 })
	put := &core.PutLock{Caller: b.as(b.root), Lock: core.Lock{Name: "l", Filter: `display_name == "ci"`, Until: b.at.Add(time.Minute)}}
	b.wantRefused(core.Invalid, "cluster version", put)
	b.upgradeCluster()
	b.mustApply(put)
	b.mustApply(&core.PutLock{Lock: core.Lock{Name: "other", Filter: `role == "none"`}})
	b.snapshotAndRestore()
	b.wantStale(&core.UseToken{Caller: b.as(h), AnyEpoch: true})
	if n := testing.AllocsPerRun(100, func() { b.m.Tokens.Status(b.root, b.at) }); n != 0 {
		t.Errorf("%v allocations for a token that is not locked, want 0", n)
	}
	if b.at = b.m.Tokens.NextLockDeadline(); b.at != put.Lock.Until {
		t.Fatalf("the next deadline is %d, want %d", b.at, put.Lock.Until)
	}
	if r := b.mustApply(&core.UseToken{Caller: b.as(h)}); r.Caller.UsesLeft != 1 || len(b.m.Tokens.FilterLocks) != 1 {
		t.Errorf("%d uses and %d locks are left, want 1 and 1", r.Caller.UsesLeft, len(b.m.Tokens.FilterLocks))
	}
	b.wantRefused(core.Invalid, "has passed", put)
}

// TestDeadWrappingTokenIsNotLocked unwraps a token that is expired, but not reclaimed.
func TestDeadWrappingTokenIsNotLocked(t *testing.T) {
	b := newFixture(t)
	b.mustApply(&core.SetClusterVersion{Version: 2})
	w := b.wrap(nil)
	b.mustApply(w)
	b.mustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: `path == "auth/ci/login"`}})
	b.at = b.at.Add(w.TTL)
	b.wantStale(&wrapping.Unwrap{Token: w.Hash})
	b.upgradeCluster()
	b.wantRefused(core.Invalid, wrapping.NotWrapping, &wrapping.Unwrap{Token: w.Hash})
}

func TestLocksAreBounded(t *testing.T) {
	for text, most := range map[string]int{`role == "r"`: core.maxLocks, `role matches "^r+$"`: core.maxLockPatterns} {
		b := newFixture(t)
		b.upgradeCluster()
		for i := range most {
			b.mustApply(&core.PutLock{Lock: core.Lock{Name: fmt.Sprint(i), Filter: text}})
		}
		b.wantRefused(core.Invalid, "at most", &core.PutLock{Lock: core.Lock{Name: "more", Filter: text}})
		b.mustApply(&core.PutLock{Lock: core.Lock{Name: "0", Filter: text, Reason: "replaced"}})
	}
}

func TestLastUseSurvivesARestore(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	h := b.createToken(b.root, nil)
	record := func(at forest.UnixSeconds) {
		b.mustApply(&core.RecordUses{Uses: []core.Use{{h, at}, {token.Hash{0xee}, at}}})
	}
	wantLastUse := func(m *core.Machine, want forest.UnixSeconds) {
		t.Helper()
		if got := m.Tokens.Status(h, b.at).LastUsed; got != want.Instant() {
			t.Errorf("last used at %d, want %d", got, want.Instant())
		}
	}
	first := forest.SecondsOf(b.at)
	record(first)
	record(first - 1)
	frozen := b.m.Freeze()
	b.at = b.at.Add(time.Minute)
	record(first + 3600) // from a node whose clock is ahead
	second := forest.SecondsOf(b.m.Now(0))
	wantLastUse(b.m, second)

	past := restoreFrozen(t, frozen)
	wantLastUse(past, first)
	past.MergeClusterState(b.m)
	wantLastUse(past, second)

	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}})
	h = b.createToken(b.root, nil) // takes the slot of the revoked token
	wantLastUse(b.m, 0)
}
