package search_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

func TestRandomForestsAgainstNaiveFilter(t *testing.T) {
	for seed := range uint64(fsmtest.InputSize(12, 1000)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := fsmtest.NewRandomForest(t, seed)
			c.AddRestoredFollower()
			naive, live := c.RandomFilter(c.Rand.IntN(4)), c.LiveTokens()
			f, env, stored := fsmtest.MustParseFilter(t, naive.Text), search.SearchInPlace(c.M).Env, c.M.Tokens.Forest
			var matches []*filter.Token
			for _, one := range live {
				want := naive.Holds(one)
				if a, b := f.Match(one, c.At), new(stored.Token(stored.Find(one.Record.Hash)).Subject(env)).Matches(f); a != want || b != want {
					t.Fatalf("%s for %+v: %v if detached, %v if stored, want %v", f, one.Record, a, b, want)
				}
				if want {
					matches = append(matches, one)
				}
			}
			c.WantList(f, matches, live)
			c.WantRevocation(f, matches, live)
			c.AddRestoredFollower()
			c.WantEqualStates()
		})
	}
}

// TestMarkingStepDependsOnTheClusterVersion pins the progress of each entry, which snapshots show.
func TestMarkingStepDependsOnTheClusterVersion(t *testing.T) {
	for _, tc := range []struct {
		version uint32
		tokens  int
		want    []int // unmarked tokens after the revocation and after each further entry
	}{
		{2, 4100, []int{4, 0}},
		{3, 512, []int{0}},
		{3, 1100, []int{1100, 588, 76, 0}},
	} {
		b := fsmtest.NewFixture(t)
		b.MustApply(&core.SetClusterVersion{Version: tc.version})
		for i := range tc.tokens {
			rec := token.Record{Hash: fsmtest.NthHash(i), Accessor: token.Accessor(fmt.Sprint(i)), Type: token.Service, Role: "ci"}
			if _, err := b.M.Tokens.Forest.Insert(&rec, 0); err != nil {
				t.Fatal(err)
			}
		}
		b.MustApply(&search.RevokeByFilter{Filter: `role == "ci"`})
		for entry, want := range tc.want {
			if got := b.M.Tokens.Forest.SetRevocations().Len(); got != want {
				t.Errorf("version %d, %d tokens, entry %d: %d are unmarked, want %d", tc.version, tc.tokens, entry, got, want)
			}
			b.WantAlive(false, fsmtest.NthHash(0), fsmtest.NthHash(tc.tokens-1))
			b.MustApply(&core.Tick{})
		}
	}
}

func TestRevokeByFilterRefusals(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.WantRefused(core.Invalid, "cluster version 2", &search.RevokeByFilter{Filter: "orphan == true"})
	b.UpgradeCluster()
	b.WantRefused(core.Invalid, "empty or invalid", &search.RevokeByFilter{})
	b.WantRefused(core.Invalid, "empty or invalid", &search.RevokeByFilter{Filter: "orphan"})
	large := token.Record{Hash: fsmtest.NthHash(0), Accessor: "large", Type: token.Service, Created: b.At, Role: strings.Repeat("a", 1<<20)}
	if _, err := b.M.Tokens.Forest.Insert(&large, 0); err != nil {
		t.Fatal(err)
	}
	b.WantRefused(core.Invalid, "too expensive", &search.RevokeByFilter{Filter: `role not matches "b{400}"`})
	b.WantAlive(true, b.Root, large.Hash)
}

func TestRevocationReportIsBounded(t *testing.T) {
	fsmtest.LargeTest(t)
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	for i := range search.MaxReportNames + 1 {
		b.CreateToken(b.Root, func(r *token.Record) { r.Path, r.DisplayName = fmt.Sprint("auth/", i), strings.Repeat("a", 5000) })
	}
	const maxReportLeases = 10_000 // as in package leases
	leases := b.IssueLeases(b.EnableLeaseMount("db/"), b.Root, fsmtest.Numbered("role", maxReportLeases+1)...)
	r := b.MustApply(&search.RevokeByFilter{Caller: b.As(b.Root), Filter: "orphan == true"})
	report, err := r.RevocationReport()
	if err != nil || !report.Truncated || !report.LeasesUncounted || !report.IncludesCaller || len(r.Report) > 2*search.MaxReportText {
		t.Errorf("%.20v in %d bytes, error %v, want a truncated report without leases", report, len(r.Report), err)
	}
	b.WantLeasesAlive(false, leases...)
}
