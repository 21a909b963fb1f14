package fsm

import (
	"testing"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/token"
)

func teamLock(descendants bool) *core.PutLock {
	return &core.PutLock{Lock: core.Lock{Name: "team", Filter: `meta.team == "a"`, Dialect: filter.Current, Descendants: descendants}}
}

func inTeam(r *token.Record) { r.Meta = map[string]string{"team": "a"} }

// wantLocked compares single lookups, the field "locked" and the rows of a list with the expected
// tokens.
func (b *fixture) wantLocked(want map[token.Hash]bool) {
	b.Helper()
	search := search.New(b.m.Freeze(), b.at)
	all, err := search.List(forest.Query{Limit: 2000})
	locked, err2 := search.Select(mustParseFilter(b, "locked == true"))
	if err != nil || err2 != nil {
		b.Fatal(err, err2)
	}
	for _, row := range all.Tokens {
		h := row.Record.Hash
		status := b.m.Tokens.Status(h, b.at)
		if status.Locked() != want[h] || locked.HasHash(h) != want[h] || (len(row.Locks) > 0) != want[h] {
			b.Errorf("token %s is locked: %t in a lookup, %t in a scan, %v in a list, want %t", row.Record.Accessor, status.Locked(), locked.HasHash(h), row.Locks, want[h])
		}
	}
}

func TestLockCoversDescendants(t *testing.T) {
	for _, preselected := range []bool{false, true} {
		b := newFixture(t)
		b.mustApply(&core.SetClusterVersion{Version: core.DialectVersion - 1})
		b.wantRefused(core.Invalid, "cluster version 4", teamLock(true))
		b.upgradeCluster()
		member := b.createToken(b.root, inTeam)
		child, leaf := b.createToken(member, nil), b.createToken(member, nil)
		if preselected {
			preselect(t, b.m, teamLock(true), b.at)
		}
		grandchild := b.createToken(child, nil)
		batch := &core.BatchToken{Parent: mustLookup(b, grandchild).Accessor}

		b.mustApply(teamLock(false))
		b.wantLocked(map[token.Hash]bool{member: true})
		b.mustApply(teamLock(true))
		if scanned := b.m.Metrics().FullScans > 0; scanned == preselected {
			t.Errorf("preselected: %t, but scanned in Apply: %t", preselected, scanned)
		}
		b.mustApply(&core.RevokeToken{Target: core.Target{Token: leaf}})
		b.createToken(b.root, nil) // takes the slot of leaf, and is not locked
		want := map[token.Hash]bool{member: true, child: true, grandchild: true, b.createToken(b.root, inTeam): true}
		for range 2 {
			b.wantLocked(want)
			b.wantStale(b.createCommand(grandchild, nil))
			b.wantRefused(core.Invalid, "orphans would escape", &core.RevokeOrphan{Target: core.Target{Token: child}})
			if locks := b.m.Tokens.BatchLocks(batch, b.at); len(locks) != 1 {
				t.Errorf("a batch token in the tree has the locks %v, want one", locks)
			}
			b.snapshotAndRestore()
		}
		b.mustApply(&core.DeleteLock{Name: "team"})
		b.wantLocked(nil)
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
