package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/token"
)

func preselect(tb testing.TB, m *core.Machine, c core.Command, now token.Instant) {
	tb.Helper()
	p, err := core.NewPreselection(core.PreselectionOf(c))
	if err != nil {
		tb.Fatal(err)
	}
	p.Freeze(m, now)
	if err := p.Scan(func() {}); err != nil {
		tb.Fatal(err)
	}
	p.Offer(m)
}

// TestPreselectionChangesNoResult lets one replica preselect, and the others scan in Apply.
func TestPreselectionChangesNoResult(t *testing.T) {
	seeds, fullScans := inputSize(12, 300), 0
	for seed := range uint64(seeds) {
		c := newRandomForest(t, seed)
		c.addRestoredFollower()
		revoke := &search.RevokeByFilter{Filter: c.randomFilter(c.rand.IntN(3)).text, Dialect: filter.Dialect(seed % 2)}
		preselect(t, c.m, revoke, c.at)
		for i := range c.rand.IntN(20) {
			c.at = c.at.Add(time.Duration(c.rand.IntN(2)) * time.Second)
			c.createRandomToken(1000+i, c.hashes[c.rand.IntN(len(c.hashes))])
			target := c.hashes[c.rand.IntN(len(c.hashes))]
			c.replicate([]core.Command{
				&core.RevokeToken{Target: core.Target{Token: target}}, &core.RevokeOrphan{Target: core.Target{Token: target}}, &core.UseToken{Caller: c.as(target)},
				&core.RenewToken{Target: core.Target{Token: target}, Increment: time.Minute, DefaultTTL: time.Hour, MaxTTL: time.Hour},
			}[c.rand.IntN(4)])
		}
		c.replicate(revoke)
		c.wantEqualStates()
		fullScans += int(c.m.Metrics().FullScans)
	}
	if fullScans > seeds/10 {
		t.Errorf("%d of %d revocations scanned all tokens, want almost none", fullScans, seeds)
	}
}

func TestPreselectionIsUsedOnceAndExpires(t *testing.T) {
	const text = `role == "ci"`
	for _, tc := range []struct {
		name          string
		between       func(b *fixture)
		wantFullScans uint64
	}{
		{"the entry follows", func(*fixture) {}, 0},
		{"another filter comes first", func(b *fixture) { b.mustApply(&search.RevokeByFilter{Filter: `role == "cd"`}) }, 1},
		{"the same filter comes first", func(b *fixture) { b.mustApply(&search.RevokeByFilter{Filter: text}) }, 1},
		{"the entry is late", func(b *fixture) {
			b.at = b.at.Add(core.preselectionLife + 1)
			if b.mustApply(&core.Tick{}); len(b.m.Tokens.Preselections.waiting) > 0 {
				b.Error("an expired preselection keeps its frozen copy")
			}
		}, 1},
		{"too many others wait", func(b *fixture) {
			for i := range core.maxPreselections {
				preselect(b, b.m, &search.RevokeByFilter{Filter: fmt.Sprintf(`role == "%d"`, i)}, b.at)
			}
		}, 1},
	} {
		b := newFixture(t)
		b.upgradeCluster()
		h := b.createToken(b.root, func(r *token.Record) { r.Role = "ci" })
		preselect(t, b.m, &search.RevokeByFilter{Filter: text}, b.at)
		tc.between(b)
		b.mustApply(&search.RevokeByFilter{Filter: text})
		b.wantAlive(false, h)
		if got := b.m.Metrics().FullScans; got != tc.wantFullScans {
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
