package core_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

func TestResolveTTL(t *testing.T) {
	const h = time.Hour
	created := token.InstantOf(time.Unix(1_000_000, 500_000_000))
	tests := []struct {
		name  string
		terms core.TTLRules
		after time.Duration
		want  core.GrantedTTL
		ok    bool
	}{
		{"increment wins", core.TTLRules{Increment: 2 * h, TTL: h, Default: 3 * h, Max: 24 * h, Created: created}, h, core.GrantedTTL{TTL: 2 * h}, true},
		{"last TTL without increment", core.TTLRules{TTL: h, Default: 3 * h, Max: 24 * h, Created: created}, h, core.GrantedTTL{TTL: h}, true},
		{"default without either", core.TTLRules{Default: 3 * h, Max: 24 * h, Created: created}, h, core.GrantedTTL{TTL: 3 * h}, true},
		{"capped by the mount", core.TTLRules{Increment: 30 * h, Max: 24 * h, Created: created}, 4 * h, core.GrantedTTL{TTL: 20 * h, Asked: 30 * h, Max: 20 * h}, true},
		{"capped by explicit max", core.TTLRules{Increment: 30 * h, Max: 24 * h, ExplicitMax: 2 * h, Created: created}, h, core.GrantedTTL{TTL: h, Asked: 30 * h, Max: h}, true},
		{"explicit max above the mount's", core.TTLRules{Increment: 30 * h, Max: 24 * h, ExplicitMax: 48 * h, Created: created}, 0, core.GrantedTTL{TTL: 24 * h, Asked: 30 * h, Max: 24 * h}, true},
		{"past the end", core.TTLRules{Increment: h, Max: 24 * h, Created: created}, 24 * h, core.GrantedTTL{}, false},
		{"period has no end", core.TTLRules{Increment: 9 * h, Period: h, Max: 24 * h, Created: created}, 100 * h, core.GrantedTTL{TTL: h}, true},
		{"period above the maximum", core.TTLRules{Period: 30 * h, Max: 24 * h, Created: created}, 0, core.GrantedTTL{TTL: 24 * h, Asked: 30 * h, Max: 24 * h, PeriodCapped: true}, true},
		{"period ends at explicit max", core.TTLRules{Period: h, ExplicitMax: 2 * h, Max: 24 * h, Created: created}, 90 * time.Minute, core.GrantedTTL{TTL: 30 * time.Minute, Asked: h, Max: 30 * time.Minute}, true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, ok := tt.terms.Resolve(created.Add(tt.after))
			if tt.ok {
				tt.want.Until = created.Add(tt.after + tt.want.TTL)
			}
			if got != tt.want || ok != tt.ok {
				t.Errorf("got %+v %v, want %+v %v", got, ok, tt.want, tt.ok)
			}
		})
	}
}

func TestGrantNeverPassesTheEnd(t *testing.T) {
	created := token.InstantOf(time.Unix(1_000_000, 100_000_000))
	now := token.InstantOf(time.Unix(1_000_030, 900_000_000))
	g, ok := core.TTLRules{Increment: time.Hour, ExplicitMax: time.Minute, Max: time.Hour, Created: created}.Resolve(now)
	if want := created.Add(time.Minute); !ok || g.Until != want || g.TTL != 30*time.Second {
		t.Errorf("got %+v %v, want 30s and exactly %d", g, ok, want)
	}
}

func TestRenew(t *testing.T) {
	b := fsmtest.NewFixture(t)
	h := b.CreateToken(b.Root, func(r *token.Record) { r.TTL = time.Minute })
	fixed := b.CreateToken(b.Root, func(r *token.Record) { r.Renewable = false })
	renew := func(h token.Hash, inc time.Duration) *core.RenewToken {
		return &core.RenewToken{Caller: b.As(b.Root), Target: core.Target{Token: h}, Increment: inc, DefaultTTL: time.Hour, MaxTTL: 24 * time.Hour}
	}
	b.At = b.At.Add(30 * time.Second)
	r := b.MustApply(renew(h, 10*time.Minute))
	if r.Granted != 10*time.Minute || r.Token.Deadline != b.At.Add(10*time.Minute) || r.Token.Renewed != b.At {
		t.Errorf("got %+v", r)
	}
	if r := b.MustApply(renew(h, 0)); r.Granted != 10*time.Minute {
		t.Errorf("without increment: %s, want the TTL that was granted last", r.Granted)
	}
	b.WantRefused(core.Invalid, "lease is not renewable", renew(fixed, time.Minute))
	b.WantRefused(core.Invalid, "lease is not renewable", renew(b.Root, time.Minute))
	b.WantRefused(core.NotFound, "token not found", renew(token.Hash{0x66}, 0))
}
