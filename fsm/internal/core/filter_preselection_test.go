package core_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

// TestPreselectionChangesNoResult lets one replica preselect, and the others scan in Apply.
func TestPreselectionChangesNoResult(t *testing.T) {
	seeds, fullScans := fsmtest.InputSize(12, 300), 0
	for seed := range uint64(seeds) {
		c := fsmtest.NewRandomForest(t, seed)
		c.AddRestoredFollower()
		revoke := &search.RevokeByFilter{Filter: c.RandomFilter(c.Rand.IntN(3)).Text, Dialect: filter.Dialect(seed % 2)}
		fsmtest.Preselect(t, c.M, revoke, c.At)
		for i := range c.Rand.IntN(20) {
			c.At = c.At.Add(time.Duration(c.Rand.IntN(2)) * time.Second)
			c.CreateRandomToken(1000+i, c.Hashes[c.Rand.IntN(len(c.Hashes))])
			target := c.Hashes[c.Rand.IntN(len(c.Hashes))]
			c.Replicate([]core.Command{
				&core.RevokeToken{Target: core.Target{Token: target}}, &core.RevokeOrphan{Target: core.Target{Token: target}}, &core.UseToken{Caller: c.As(target)},
				&core.RenewToken{Target: core.Target{Token: target}, Increment: time.Minute, DefaultTTL: time.Hour, MaxTTL: time.Hour},
			}[c.Rand.IntN(4)])
		}
		c.Replicate(revoke)
		c.WantEqualStates()
		fullScans += int(c.M.Tokens.Preselections.FullScans)
	}
	if fullScans > seeds/10 {
		t.Errorf("%d of %d revocations scanned all tokens, want almost none", fullScans, seeds)
	}
}

func TestPreselectionIsUsedOnceAndExpires(t *testing.T) {
	const text = `role == "ci"`
	for _, tc := range []struct {
		name          string
		between       func(b *fsmtest.Fixture)
		wantFullScans uint64
	}{
		{"the entry follows", func(*fsmtest.Fixture) {}, 0},
		{"another filter comes first", func(b *fsmtest.Fixture) { b.MustApply(&search.RevokeByFilter{Filter: `role == "cd"`}) }, 1},
		{"the same filter comes first", func(b *fsmtest.Fixture) { b.MustApply(&search.RevokeByFilter{Filter: text}) }, 1},
		{"the entry is late", func(b *fsmtest.Fixture) {
			b.At = b.At.Add(core.PreselectionLife + 1)
			if b.MustApply(&core.Tick{}); b.M.WaitingPreselections() > 0 {
				b.Error("an expired preselection keeps its frozen copy")
			}
		}, 1},
		{"too many others wait", func(b *fsmtest.Fixture) {
			for i := range core.MaxPreselections {
				fsmtest.Preselect(b, b.M, &search.RevokeByFilter{Filter: fmt.Sprintf(`role == "%d"`, i)}, b.At)
			}
		}, 1},
	} {
		b := fsmtest.NewFixture(t)
		b.UpgradeCluster()
		h := b.CreateToken(b.Root, func(r *token.Record) { r.Role = "ci" })
		fsmtest.Preselect(t, b.M, &search.RevokeByFilter{Filter: text}, b.At)
		tc.between(b)
		b.MustApply(&search.RevokeByFilter{Filter: text})
		b.WantAlive(false, h)
		if got := b.M.Tokens.Preselections.FullScans; got != tc.wantFullScans {
			t.Errorf("%s: %d full scans, want %d", tc.name, got, tc.wantFullScans)
		}
	}
}

func TestPreselectionOfLooksInsideOtherCommands(t *testing.T) {
	must := func(c core.Command, err error) core.Command {
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	byBatch := must(core.NewByBatch(&core.BatchToken{}, &search.RevokeByFilter{Filter: "a"}))
	wrapped := &wrapping.Wrap{}
	must(wrapped, wrapped.Around(must(core.NewOnce(idempotency.Key{}, idempotency.Digest{}, nil, &search.RevokeByFilter{Filter: "a"}))))
	for _, c := range []core.Command{byBatch, must(core.NewForRequest("r", wrapped))} {
		if text := core.PreselectionOf(c); text != "a" {
			t.Errorf("%T: got %q, want the filter a", c, text)
		}
	}
	for _, c := range []core.Command{&wrapping.Wrap{}, &core.RevokeToken{}} {
		if text := core.PreselectionOf(c); text != "" {
			t.Errorf("%T: got the filter %q, want none", c, text)
		}
	}
}
