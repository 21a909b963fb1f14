package core_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

func TestStoredFiltersKeepTheirDialect(t *testing.T) {
	const text = `meta.team == "" and orphan == false`
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.DialectVersion - 1})
	h := b.CreateToken(b.Root, nil)
	b.MustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: text}})
	b.MustApply(&notice.PutNotice{Notice: notice.Notice{Name: "n", Filter: text, Before: 2 * time.Hour}})
	b.WantRefused(core.Invalid, "cluster version 4", &search.RevokeByFilter{Filter: text, Dialect: filter.Current})
	b.WantRefused(core.Invalid, "cluster version 4", &notice.PutNotice{Notice: notice.Notice{Name: "m", Filter: text, Dialect: filter.Current, Before: time.Hour}})
	b.UpgradeCluster()
	b.SnapshotAndRestore()

	wantLocked(b, map[token.Hash]bool{h: true})
	state, _ := notice.Of(b.M).Get("n")
	if due, err := notice.DueExpiries(b.M.Freeze(), &state, b.At); err != nil || len(due) != 1 {
		t.Errorf("the stored notice announces %v, error %v, want one token", due, err)
	}
	b.MustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: text, Dialect: filter.Current}})
	wantLocked(b, nil)
	b.MustApply(&search.RevokeByFilter{Filter: text, Dialect: filter.Current})
	b.WantAlive(true, h)
	b.MustApply(&search.RevokeByFilter{Filter: text}) // as in the log of an earlier release
	b.WantAlive(false, h)
}

func TestReportHasNewFieldsFromDialectVersion(t *testing.T) {
	for version, want := range map[uint32]bool{core.DialectVersion - 1: false, core.DialectVersion: true} {
		b := fsmtest.NewFixture(t)
		b.MustApply(&core.SetClusterVersion{Version: version})
		b.CreateToken(b.CreateToken(b.Root, nil), func(r *token.Record) { r.TTL = 700 * time.Hour })
		r := b.MustApply(&search.RevokeByFilter{Filter: "orphan == true"})
		report, err := r.RevocationReport()
		if err != nil || (report.RootTokens == 1) != want || (report.Sample[2].EarlierEnd != 0) != want {
			t.Errorf("version %d: report %+v, error %v, want the root token and the real end: %t", version, report, err, want)
		}
	}
}

func TestLongMetadataCannotPreventARevocation(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	padded := b.CreateToken(b.Root, func(r *token.Record) { r.Meta = map[string]string{"owner": strings.Repeat("-", 1<<20) + "b"} })
	revoke := &search.RevokeByFilter{Filter: `meta.owner matches "b$|c{300}"`}
	b.WantRefused(core.Invalid, "too expensive", revoke)
	revoke.Dialect = filter.Current
	b.MustApply(revoke)
	b.WantAlive(false, padded)
}

// TestLockOfADeepTree also shows that a lock does not decode the ancestors of a batch token.
func TestLockOfADeepTree(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	other := fsmtest.MustLookup(b, b.CreateToken(b.Root, nil)).Accessor
	var chain []core.Command
	for i, parent := 1, b.Root; i <= filter.DepthLimit+1; i, parent = i+1, fsmtest.NthHash(i) {
		chain = append(chain, b.CreateCommand(parent, func(r *token.Record) {
			r.Hash, r.Accessor, r.Meta = fsmtest.NthHash(i), token.Accessor(fmt.Sprint("depth", i)), map[string]string{"a": "b"}
		}))
	}
	b.MustApplyAll(chain)
	b.MustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: fmt.Sprintf("ancestor == %q", other), Dialect: filter.Current}})
	wantLocked(b, map[token.Hash]bool{fsmtest.NthHash(filter.DepthLimit + 1): true})
	for depth, want := range map[int]int{filter.DepthLimit - 1: 0, filter.DepthLimit: 1} {
		batch, got := &core.BatchToken{Parent: token.Accessor(fmt.Sprint("depth", depth))}, 0
		if allocations := testing.AllocsPerRun(3, func() { got = len(b.M.Tokens.BatchLocks(batch, b.At)) }); got != want || allocations > 30 {
			t.Errorf("a batch token below depth %d: %d locks with %v allocations, want %d with at most 30", depth, got, allocations, want)
		}
	}
}

func TestLocksSearchFewTexts(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	text := strings.Repeat(`meta.a contains "b" or `, core.MaxLockSearches-1) + `path contains "b"`
	b.MustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: text, Dialect: filter.Current}})
	b.MustApply(&core.PutLock{Lock: core.Lock{Name: "m", Filter: `"a" in policies and "a" in ancestors`, Dialect: filter.Current}})
	b.WantRefused(core.Invalid, "contains", &core.PutLock{Lock: core.Lock{Name: "n", Filter: `role contains "b"`, Dialect: filter.Current}})
}

func TestFiltersReadTokensThatInherit(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	h := b.CreateToken(b.Root, func(r *token.Record) {
		r.Settled, r.Inherited = true, &token.Inherited{DisplayName: "name", Meta: map[string]string{"a": "b"}}
	})
	b.MustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: `renewable == true and entity_id is empty`, Dialect: filter.Current}})
	wantLocked(b, map[token.Hash]bool{h: true})
}

// TestRevokedSetIsDeadBeforeItIsMarked revokes more tokens than one entry marks. Then some are
// removed with their parent, new tokens take their slots, and replicas restore snapshots.
func TestRevokedSetIsDeadBeforeItIsMarked(t *testing.T) {
	fsmtest.LargeTest(t)
	c := fsmtest.NewReplicated(t)
	created := 0
	create := func(n int, parent token.Hash) {
		var commands []core.Command
		for range n {
			commands = append(commands, c.CreateCommand(parent, func(r *token.Record) {
				r.Hash, r.Accessor = fsmtest.NthHash(created), token.Accessor(fmt.Sprint(created))
			}))
			created++
		}
		c.Replicate(commands...)
	}
	create(3*core.MarkStep, c.Root)
	create(100, fsmtest.NthHash(0))
	create(2*core.MarkStep, c.Root)
	youngest := fsmtest.NthHash(created - 1)
	c.Replicate(c.ForRequest("first", &search.RevokeByFilter{Filter: "orphan == false"}))
	create(500, c.Root)
	c.Replicate(c.ForRequest("second", &search.RevokeByFilter{Filter: `accessor contains "7"`}))
	if !c.M.Tokens.Forest.SetRevocations().Pending() {
		t.Fatal("all tokens are marked, want some to wait")
	}
	for want := c.M.Tokens.Count(c.At); c.M.ReclaimPending(); want += 10 {
		c.WantAlive(false, youngest)
		c.AddRestoredFollower()
		page, err := search.New(c.M.Freeze(), c.At).List(forest.Query{})
		if n := c.M.Tokens.Count(c.At); err != nil || n != want || uint64(page.Count) != want || want > 500 {
			t.Fatalf("%d tokens counted, %d listed, error %v, want %d and at most 500", n, page.Count, err, want)
		}
		create(10, c.Root)
		c.WantEqualStates()
	}
}
