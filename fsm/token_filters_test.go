package fsm

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/token"
)

func TestStoredFiltersKeepTheirDialect(t *testing.T) {
	const text = `meta.team == "" and orphan == false`
	b := newFixture(t)
	b.mustApply(&core.SetClusterVersion{Version: core.DialectVersion - 1})
	h := b.createToken(b.root, nil)
	b.mustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: text}})
	b.mustApply(&notice.PutNotice{Notice: notice.Notice{Name: "n", Filter: text, Before: 2 * time.Hour}})
	b.wantRefused(core.Invalid, "cluster version 4", &search.RevokeByFilter{Filter: text, Dialect: filter.Current})
	b.wantRefused(core.Invalid, "cluster version 4", &notice.PutNotice{Notice: notice.Notice{Name: "m", Filter: text, Dialect: filter.Current, Before: time.Hour}})
	b.upgradeCluster()
	b.snapshotAndRestore()

	b.wantLocked(map[token.Hash]bool{h: true})
	notice, _ := notice.Of(b.m).Get("n")
	if due, err := notice.DueExpiries(b.m.Freeze(), &notice, b.at); err != nil || len(due) != 1 {
		t.Errorf("the stored notice announces %v, error %v, want one token", due, err)
	}
	b.mustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: text, Dialect: filter.Current}})
	b.wantLocked(nil)
	b.mustApply(&search.RevokeByFilter{Filter: text, Dialect: filter.Current})
	b.wantAlive(true, h)
	b.mustApply(&search.RevokeByFilter{Filter: text}) // as in the log of an earlier release
	b.wantAlive(false, h)
}

func TestReportHasNewFieldsFromDialectVersion(t *testing.T) {
	for version, want := range map[uint32]bool{core.DialectVersion - 1: false, core.DialectVersion: true} {
		b := newFixture(t)
		b.mustApply(&core.SetClusterVersion{Version: version})
		b.createToken(b.createToken(b.root, nil), func(r *token.Record) { r.TTL = 700 * time.Hour })
		r := b.mustApply(&search.RevokeByFilter{Filter: "orphan == true"})
		report, err := r.RevocationReport()
		if err != nil || (report.RootTokens == 1) != want || (report.Sample[2].EarlierEnd != 0) != want {
			t.Errorf("version %d: report %+v, error %v, want the root token and the real end: %t", version, report, err, want)
		}
	}
}

func TestNoticeAnnouncesTheRealEnd(t *testing.T) {
	b := newFixture(t)
	parent := b.createToken(b.root, nil)
	b.createToken(parent, func(r *token.Record) { r.TTL, r.Role = 700*time.Hour, "child" })
	notice := notice.NoticeState{Notice: notice.Notice{Filter: `role == "child"`, Before: 24 * time.Hour}}
	if due, err := notice.DueExpiries(b.m.Freeze(), &notice, b.at); err != nil || len(due) != 1 || due[0].Deadline != mustLookup(b, parent).Deadline {
		t.Errorf("got %v, error %v, want the child with the deadline of its parent", due, err)
	}
}

func TestLongMetadataCannotPreventARevocation(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	padded := b.createToken(b.root, func(r *token.Record) { r.Meta = map[string]string{"owner": strings.Repeat("-", 1<<20) + "b"} })
	revoke := &search.RevokeByFilter{Filter: `meta.owner matches "b$|c{300}"`}
	b.wantRefused(core.Invalid, "too expensive", revoke)
	revoke.Dialect = filter.Current
	b.mustApply(revoke)
	b.wantAlive(false, padded)
}

// TestLockOfADeepTree also shows that a lock does not decode the ancestors of a batch token.
func TestLockOfADeepTree(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	other := mustLookup(b, b.createToken(b.root, nil)).Accessor
	var chain []core.Command
	for i, parent := 1, b.root; i <= filter.DepthLimit+1; i, parent = i+1, nthHash(i) {
		chain = append(chain, b.createCommand(parent, func(r *token.Record) {
			r.Hash, r.Accessor, r.Meta = nthHash(i), token.Accessor(fmt.Sprint("depth", i)), map[string]string{"a": "b"}
		}))
	}
	b.mustApplyAll(chain)
	b.mustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: fmt.Sprintf("ancestor == %q", other), Dialect: filter.Current}})
	b.wantLocked(map[token.Hash]bool{nthHash(filter.DepthLimit + 1): true})
	for depth, want := range map[int]int{filter.DepthLimit - 1: 0, filter.DepthLimit: 1} {
		batch, got := &core.BatchToken{Parent: token.Accessor(fmt.Sprint("depth", depth))}, 0
		if allocations := testing.AllocsPerRun(3, func() { got = len(b.m.Tokens.BatchLocks(batch, b.at)) }); got != want || allocations > 30 {
			t.Errorf("a batch token below depth %d: %d locks with %v allocations, want %d with at most 30", depth, got, allocations, want)
		}
	}
}

func TestLocksSearchFewTexts(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	text := strings.Repeat(`meta.a contains "b" or `, core.maxLockSearches-1) + `path contains "b"`
	b.mustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: text, Dialect: filter.Current}})
	b.mustApply(&core.PutLock{Lock: core.Lock{Name: "m", Filter: `"a" in policies and "a" in ancestors`, Dialect: filter.Current}})
	b.wantRefused(core.Invalid, "contains", &core.PutLock{Lock: core.Lock{Name: "n", Filter: `role contains "b"`, Dialect: filter.Current}})
}

func TestFiltersReadTokensThatInherit(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	h := b.createToken(b.root, func(r *token.Record) {
		r.Settled, r.Inherited = true, &token.Inherited{DisplayName: "name", Meta: map[string]string{"a": "b"}}
	})
	b.mustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: `renewable == true and entity_id is empty`, Dialect: filter.Current}})
	b.wantLocked(map[token.Hash]bool{h: true})
}

func TestDialectBytes(t *testing.T) {
	for want, c := range map[string]core.Command{
		"a201a002a5016002600400060107f5": &core.PutLock{Lock: core.Lock{Dialect: filter.Current, Descendants: true}},
		"a201a002a3016003000801":         &notice.PutNotice{Notice: notice.Notice{Dialect: filter.Current}},
		"a401a0026003f60401":             &search.RevokeByFilter{Dialect: filter.Current},
	} {
		if _, body, err := registry.EncodeCommand(c); err != nil || fmt.Sprintf("%x", body) != want {
			t.Errorf("%T: got %x, error %v, want %s", c, body, err, want)
		}
	}
}
