package holder_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

func batchChild(b *fsmtest.Fixture, parent token.Hash, job string) *core.BatchToken {
	return &core.BatchToken{
		Parent: fsmtest.MustLookup(b, parent).Accessor, Path: "auth/token/create", Meta: map[string]string{"job": job},
		Created: b.At, TTL: time.Hour, Issued: b.M.StateVersion(),
	}
}

func revokeJob(b *fsmtest.Fixture, caller token.Hash, job string) {
	b.MustApply(&holder.RevokeOwn{Caller: b.As(caller), Selection: &holder.OwnSelection{Filter: fmt.Sprintf("meta.job == %q", job)}})
}

func wantBatchWorks(b *fsmtest.Fixture, want bool, tokens ...*core.BatchToken) {
	b.Helper()
	for _, batch := range tokens {
		if got := b.M.BatchAlive(batch, b.At) && len(b.M.Tokens.BatchLocks(batch, b.At)) == 0; got != want {
			b.Errorf("the batch token %v of %s works: got %v, want %v", batch.Meta, batch.Parent, got, want)
		}
	}
}

func TestHolderEndsBatchTokensFromItsVersionOn(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.BatchFilterVersion - 1})
	caller := b.CreateToken(b.Root, nil)
	match := batchChild(b, caller, "a")
	revokeJob(b, caller, "a")
	b.UpgradeCluster()
	wantBatchWorks(b, true, match)
}

func TestFiltersOfAHolderSurviveSnapshotsAndOrphaning(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	caller := b.CreateToken(b.Root, nil)
	child := b.CreateToken(caller, nil)
	match, other, foreign := batchChild(b, child, "a"), batchChild(b, child, "b"), batchChild(b, b.Root, "a")
	revokeJob(b, caller, "a")
	for _, next := range []core.Command{&core.RevokeOrphan{Target: core.Target{Token: caller}}, &core.Tick{}, &core.Tick{}} {
		b.SnapshotAndRestore()
		wantBatchWorks(b, false, match)
		wantBatchWorks(b, true, other, foreign)
		b.MustApply(next)
	}

	ts := &b.M.Tokens // an undo gives the orphan a parent again
	if !ts.AttachTree([]forest.Ref{ts.Forest.Find(child)}, ts.Forest.Find(b.Root)) {
		t.Fatal("the orphan was not attached")
	}
	wantBatchWorks(b, false, match)
}

func TestFiltersOfAHolderAreBoundedAndGoWithIt(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	caller := b.CreateToken(b.Root, nil)
	match, oldest, foreign := batchChild(b, caller, "0"), batchChild(b, caller, "b"), batchChild(b, b.Root, "0")
	before := b.M.MemoryUsed()
	var recent *core.BatchToken
	for i := range core.MaxHolderFilterCost {
		recent = batchChild(b, caller, "b")
		selection := &holder.OwnSelection{Filter: fmt.Sprintf(`meta.job == "%d" or meta.job == "x"`, i)}
		b.MustApply(&holder.RevokeOwn{Caller: b.As(caller), Selection: selection})
	}
	wantBatchWorks(b, false, match, oldest)
	wantBatchWorks(b, true, recent, foreign)
	if grown := b.M.MemoryUsed() - before; grown < 100<<10 || grown > 1<<20 {
		t.Errorf("the filters count %d bytes, want 100 KiB to 1 MiB", grown)
	}
	b.MustApply(&core.RevokeToken{Target: core.Target{Token: caller}})
	b.MustApply(&core.Tick{})
	if after := b.M.MemoryUsed(); after > before {
		t.Errorf("%d bytes are used without the holder, want at most %d", after, before)
	}
}

// TestCleanUpAfterEachJobEndsOnlyItsBatchTokens fills the list of a holder several times, and then all its digests.
func TestCleanUpAfterEachJobEndsOnlyItsBatchTokens(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	caller := b.CreateToken(b.Root, nil)
	child := b.CreateToken(caller, nil)
	unrelated, locked := batchChild(b, child, "other"), batchChild(b, child, "paused")
	b.MustApply(&holder.LockOwn{Caller: b.As(caller), Name: "l", Filter: `meta.job == "paused"`})
	var revoked, later []*core.BatchToken
	cleanUp := func(jobs int) (overflows int) {
		for range jobs {
			job := fmt.Sprint(len(revoked))
			revoked = append(revoked, batchChild(b, child, job))
			selection := &holder.OwnSelection{Filter: fmt.Sprintf("meta.job == %q", job)}
			if b.ApplyEntry(&holder.RevokeOwn{Caller: b.As(caller), Selection: selection})[0].Report != "" {
				overflows++
			}
			later = append(later, batchChild(b, child, job))
		}
		return overflows
	}
	if overflows := cleanUp(2 * core.MaxHolderFilterCost); overflows != 0 {
		t.Errorf("got %d overflows, want none", overflows)
	}
	b.SnapshotAndRestore()
	b.MustApply(&holder.UnlockOwn{Caller: b.As(caller), Name: "l"})
	wantBatchWorks(b, false, revoked...)
	wantBatchWorks(b, true, append(later, unrelated, locked)...)

	if !testing.Short() {
		if overflows := cleanUp(core.MaxHolderDigests); overflows != 1 {
			t.Errorf("got %d overflows beyond the bound of the digests, want 1", overflows)
		}
		wantBatchWorks(b, false, unrelated)
	}
	b.MustApply(&core.RevokeOrphan{Target: core.Target{Token: caller}})
	for i := len(revoked) - 1; i >= 0; i -= 37 {
		wantBatchWorks(b, false, revoked[i])
	}
	wantBatchWorks(b, true, later[len(later)-core.MaxHolderFilterCost:]...)
}

// TestDigestsEndTheSameTokensAsTheirFilters compares the fate of each token before and after its list is full.
func TestDigestsEndTheSameTokensAsTheirFilters(t *testing.T) {
	team := fsmtest.NamespaceID(1)
	for _, home := range []namespace.ID{namespace.Root, team} {
		b := fsmtest.NewCurrentFixture(t)
		b.MustApply(fsmtest.NewNamespace(1))
		caller := b.CreateToken(b.Root, nil)
		var tokens []*core.BatchToken
		for _, in := range []namespace.ID{namespace.Root, team} {
			for _, name := range []string{"Ab", "ab", "other"} {
				byJob, byName := batchChild(b, caller, name), batchChild(b, caller, "")
				byName.DisplayName = name
				for _, batch := range []*core.BatchToken{byJob, byName} {
					batch.Path = in.Key(batch.Path)
					tokens = append(tokens, batch)
				}
			}
		}
		revoke := func(text string) {
			b.ApplyEntry(&holder.RevokeOwn{Caller: b.As(caller), Selection: &holder.OwnSelection{Filter: filter.Confine(home, text)}})
		}
		revoke(`meta.job == "Ab"`)
		revoke(`display_name == "Ab"`)
		fates := map[bool][]*core.BatchToken{}
		for _, batch := range tokens {
			alive := b.M.BatchAlive(batch, b.At)
			fates[alive] = append(fates[alive], batch)
		}
		if len(fates[false]) != 2 {
			t.Errorf("in %s, the filters have ended %d tokens, want 2", home, len(fates[false]))
		}
		for i := range core.MaxHolderFilterCost {
			revoke(fmt.Sprintf(`meta.job == "%d"`, i))
		}
		wantBatchWorks(b, true, fates[true]...)
		wantBatchWorks(b, false, fates[false]...)
	}
}

func TestRewindKeepsBatchTokensOfAHolderStopped(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	caller := b.CreateToken(b.Root, nil)
	revoked, locked, other := batchChild(b, caller, "a"), batchChild(b, caller, "b"), batchChild(b, caller, "c")
	b.MustApply(&core.Tick{})
	rw := b.MarkMoment(restore.RewindConfig{})
	revokeJob(b, caller, "a")
	b.MustApply(&holder.LockOwn{Caller: b.As(caller), Name: "l", Filter: `meta.job == "b"`})
	b.Rewind(rw)
	wantBatchWorks(b, false, revoked, locked)
	wantBatchWorks(b, true, other)
	b.MustApply(&holder.UnlockOwn{Caller: b.As(caller), Name: "l"})
	wantBatchWorks(b, true, locked)
}
