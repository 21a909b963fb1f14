package core_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

func teamLock(descendants bool) *core.PutLock {
	return &core.PutLock{Lock: core.Lock{Name: "team", Filter: `meta.team == "a"`, Dialect: filter.Current, Descendants: descendants}}
}

func inTeam(r *token.Record) { r.Meta = map[string]string{"team": "a"} }

// wantLocked compares single lookups, the field "locked" and the rows of a list with the expected
// tokens.
func wantLocked(b *fsmtest.Fixture, want map[token.Hash]bool) {
	b.Helper()
	search := search.New(b.M.Freeze(), b.At)
	all, err := search.List(forest.Query{Limit: 2000})
	locked, err2 := search.Select(fsmtest.MustParseFilter(b, "locked == true"))
	if err != nil || err2 != nil {
		b.Fatal(err, err2)
	}
	for _, row := range all.Tokens {
		h := row.Record.Hash
		status := b.M.Tokens.Status(h, b.At)
		if status.Locked() != want[h] || locked.HasHash(h) != want[h] || (len(row.Locks) > 0) != want[h] {
			b.Errorf("token %s is locked: %t in a lookup, %t in a scan, %v in a list, want %t", row.Record.Accessor, status.Locked(), locked.HasHash(h), row.Locks, want[h])
		}
	}
}

func TestLockCoversDescendants(t *testing.T) {
	for _, preselected := range []bool{false, true} {
		b := fsmtest.NewFixture(t)
		b.MustApply(&core.SetClusterVersion{Version: core.DialectVersion - 1})
		b.WantRefused(core.Invalid, "cluster version 4", teamLock(true))
		b.UpgradeCluster()
		member := b.CreateToken(b.Root, inTeam)
		child, leaf := b.CreateToken(member, nil), b.CreateToken(member, nil)
		if preselected {
			fsmtest.Preselect(t, b.M, teamLock(true), b.At)
		}
		grandchild := b.CreateToken(child, nil)
		batch := &core.BatchToken{Parent: fsmtest.MustLookup(b, grandchild).Accessor}

		b.MustApply(teamLock(false))
		wantLocked(b, map[token.Hash]bool{member: true})
		b.MustApply(teamLock(true))
		if scanned := b.M.Tokens.Preselections.FullScans > 0; scanned == preselected {
			t.Errorf("preselected: %t, but scanned in Apply: %t", preselected, scanned)
		}
		b.MustApply(&core.RevokeToken{Target: core.Target{Token: leaf}})
		b.CreateToken(b.Root, nil) // takes the slot of leaf, and is not locked
		want := map[token.Hash]bool{member: true, child: true, grandchild: true, b.CreateToken(b.Root, inTeam): true}
		for range 2 {
			wantLocked(b, want)
			b.WantStale(b.CreateCommand(grandchild, nil))
			b.WantRefused(core.Invalid, "orphans would escape", &core.RevokeOrphan{Target: core.Target{Token: child}})
			if locks := b.M.Tokens.BatchLocks(batch, b.At); len(locks) != 1 {
				t.Errorf("a batch token in the tree has the locks %v, want one", locks)
			}
			b.SnapshotAndRestore()
		}
		b.MustApply(&core.DeleteLock{Name: "team"})
		wantLocked(b, nil)
	}
}

func TestLockOfDescendantsNeedsAConstantFilter(t *testing.T) {
	for text, valid := range map[string]bool{
		`created < "2026-01-01" and "a" in policies`: true, `accessor == "a"`: true,
		`created < "1h"`: false, `role == "a" or expires < "1h"`: false, `num_uses < 3`: false, `parent is empty`: false,
	} {
		if _, err := (&core.Lock{Name: "l", Filter: text, Dialect: filter.Current, Descendants: true}).Compile(); (err == nil) != valid {
			t.Errorf("%s: error %v, want it valid: %t", text, err, valid)
		}
	}
}
