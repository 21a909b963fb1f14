package restore_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/token"
)

// TestRestoreLocksReturningDescendants checks that a kept lock of descendants covers the tokens of
// the snapshot, not those for which it was compiled.
func TestRestoreLocksReturningDescendants(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	team := b.CreateToken(b.Root, func(r *token.Record) { r.Meta = map[string]string{"team": "a"} })
	b.CreateToken(team, nil)
	past := b.Clone()
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: team}})
	b.MustApply(&core.PutLock{Lock: core.Lock{Name: "a", Filter: `meta.team == "a"`, Dialect: b.M.FilterDialect(), Descendants: true}})
	if got := b.Revive(past, 10).Effects.Returned; len(got) != 2 || !got[0].Locked || !got[1].Locked {
		t.Errorf("returned %+v, want the team's token and its child, both locked", got)
	}
}

func TestRestoreReportsWhatItReopens(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	putPolicy := func(name, text string) {
		b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: name, Text: text}})
	}
	putPolicy("deleted", "a")
	putPolicy("narrowed", "a")
	mt, disabled := b.EnableAuthMount("a"), b.EnableAuthMount("b")
	b.MustApply(b.Transaction(mt, fsmtest.Put("user/amy", "1"), fsmtest.Put("user/bob", "1"), fsmtest.Put("user/eve", "1")))
	b.MustApply(&core.PutSetting{Entry: setting.Entry{Key: "gateway/shop", Value: []byte("1")}})
	past := b.Clone()
	b.MustApply(&core.DeletePolicy{Caller: b.As(b.Root), Name: "deleted"})
	putPolicy("narrowed", "b")
	putPolicy("denies", "a")
	b.MustApply(b.Transaction(mt, fsmtest.Put("user/amy", "2"), fsmtest.Put("crl/leaked", "1")))
	b.M.Mounts.SetStorage(mt.UUID, b.M.Mounts.Storage(mt.UUID).Delete("user/eve"))
	b.MustApply(&core.DisableMount{Caller: b.As(b.Root), Path: disabled.Path})
	b.MustApply(&core.PutSetting{Entry: setting.Entry{Key: "gateway/shop"}})

	var got []string
	for _, c := range b.Revive(past, 10).Effects.Changes {
		got = append(got, fmt.Sprint(c.Effect, " ", c.Names))
	}
	for _, want := range []string{
		"returns [deleted]", "reverts [narrowed]", "removed [denies]", "returns [auth/b/]", "returns [gateway/shop]",
		"reverts [auth/a/user/amy]", "returns [auth/a/user/eve]", "removed [auth/a/crl/leaked]",
	} {
		if !slices.Contains(got, want) {
			t.Errorf("%q is missing in %q", want, got)
		}
	}
	if strings.Contains(fmt.Sprint(got), "bob") {
		t.Errorf("an unchanged user is in %q", got)
	}
}

func TestRestoreListsTokens(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	named := func(parent token.Hash, name string, ttl time.Duration, uses uint32) token.Hash {
		return b.CreateToken(parent, func(r *token.Record) { r.DisplayName, r.TTL, r.NumUses = name, ttl, uses })
	}
	parent := named(b.Root, "parent", time.Hour, 0)
	named(parent, "child", time.Hour, 0)
	named(parent, "child", time.Hour, 0)
	locked, expired, limited := named(b.Root, "locked", time.Hour, 0), named(b.Root, "expired", time.Minute, 0), named(b.Root, "limited", time.Hour, 5)
	past := b.Clone()
	for _, h := range []token.Hash{parent, locked, expired} {
		b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
	}
	b.M.Tokens.Forest.Token(b.M.Tokens.Forest.Find(limited)).Charge()
	b.MustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: `display_name == "locked"`}})
	named(b.Root, "later", time.Hour, 0)
	b.At = b.At.Add(2 * time.Minute)

	report := b.Revive(past, 3)
	var got []string
	for _, r := range slices.Concat(report.Effects.Returned, report.Effects.Extended) {
		got = append(got, fmt.Sprint(r.DisplayName, " ", r.Locked, " ", r.UsesLeft))
	}
	if want := []string{"parent false 0", "locked true 0", "child false 0", "limited false 5"}; !slices.Equal(got, want) {
		t.Errorf("listed %q, want %q", got, want)
	}
	if report.Tokens != 6 || report.Returned != 4 || report.Lost != 1 || report.Effects.ExtendedCount != 1 {
		t.Errorf("%+v, want 6 tokens, 4 returned, 1 lost, 1 extended", report)
	}
}
