package core_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

func batchOfTeam(b *fsmtest.Fixture, team string) *core.BatchToken {
	return &core.BatchToken{
		Path: "auth/ci/login", Meta: map[string]string{"team": team}, Created: b.At, TTL: time.Hour, Issued: b.M.StateVersion(),
	}
}

func wantBatchAlive(b *fsmtest.Fixture, want bool, tokens ...*core.BatchToken) {
	b.Helper()
	for _, batch := range tokens {
		if got := b.M.BatchAlive(batch, b.At); got != want {
			b.Errorf("the batch token %v of %v is alive: got %v, want %v", batch.Meta, batch.Issued, got, want)
		}
	}
}

func TestFilterEndsBatchTokensFromItsVersionOn(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.BatchFilterVersion - 1})
	match, other := batchOfTeam(b, "a"), batchOfTeam(b, "b")
	b.MustApply(b.RevokeByFilter(`meta.team == "a"`))
	b.UpgradeCluster()
	wantBatchAlive(b, true, match)

	b.MustApply(b.RevokeByFilter(`meta.team == "a"`))
	later := batchOfTeam(b, "a")
	for range 2 {
		wantBatchAlive(b, false, match)
		wantBatchAlive(b, true, other, later)
		b.SnapshotAndRestore()
	}
}

func TestTooManyRevokedFiltersEndOnlyTheOldestBatchTokens(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	const searches = 63
	costly := func(i int) string {
		return strings.Repeat(`role contains "x" or `, searches) + fmt.Sprintf(`meta.team == "%d"`, i)
	}
	match, oldest := batchOfTeam(b, "0"), batchOfTeam(b, "b")
	for range 100 { // a repeated filter takes room once, and that of an accessor takes none
		b.MustApply(b.RevokeByFilter(costly(0)))
		b.MustApply(b.RevokeByFilter(`accessor == "a"`))
	}
	wantBatchAlive(b, true, oldest)

	var recent *core.BatchToken
	for i := range core.MaxRevokedFilterCost / (16 * searches) {
		recent = batchOfTeam(b, "b")
		b.MustApply(b.RevokeByFilter(costly(i + 1)))
	}
	for range 2 {
		wantBatchAlive(b, false, match, oldest)
		wantBatchAlive(b, true, recent)
		b.SnapshotAndRestore()
	}
}

func TestRestoreToAMomentKeepsARevokedFilter(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	match, other := batchOfTeam(b, "a"), batchOfTeam(b, "b")
	b.MustApply(&core.Tick{})
	rw := b.MarkMoment(restore.RewindConfig{})
	b.MustApply(b.RevokeByFilter(`meta.team == "a"`))
	b.Rewind(rw)
	wantBatchAlive(b, false, match)
	wantBatchAlive(b, true, other)
}

func TestWriteOfABatchTokenYieldsToAHoldOfItsParent(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	batch := batchOfTeam(b, "a")
	batch.Parent = fsmtest.MustLookup(b, b.CreateToken(b.Root, nil)).Accessor
	write, err := core.NewByBatch(batch, &core.UseToken{Caller: core.Caller{Epoch: b.M.Epoch()}})
	if err != nil {
		t.Fatal(err)
	}
	b.MustApply(write)
	b.M.Hooks = new(*b.M.Hooks) // all machines share the original
	b.M.Hooks.HoldToken = []func(*core.Machine, forest.Ref, token.Instant) string{
		func(*core.Machine, forest.Ref, token.Instant) string { return "held" },
	}
	b.WantStale(write)
}
