package core_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

func tokenCount(b *fsmtest.Fixture) uint64 { return b.M.Tokens.Count(b.At) }

func TestOnceHappensOnce(t *testing.T) {
	b := fsmtest.NewFixture(t)
	first := b.MustApply(b.Once(1, b.CreateCommand(b.Root, nil)))
	n := tokenCount(b)
	b.WantAnswer(b.Root, 1, first)
	// retry with another token ID
	b.WantRefused(core.Replayed, "", b.Once(1, b.CreateCommand(b.Root, nil)))
	b.WantRefused(core.KeyReused, "another request", b.OnceAs(1, 2, b.CreateCommand(b.Root, nil)))
	if tokenCount(b) != n {
		t.Errorf("%d tokens after sending it again, want %d", tokenCount(b), n)
	}
	b.MustApply(b.Once(2, b.CreateCommand(b.Root, nil)))
	other := b.CreateToken(b.Root, nil)
	b.MustApply(b.Once(1, &core.RenewToken{Caller: b.As(other), Target: core.Target{Token: other}, DefaultTTL: time.Hour, MaxTTL: 2 * time.Hour}))
	if got := tokenCount(b); got != n+2 {
		t.Errorf("%d tokens, want %d: keys of other callers are other keys", got, n+2)
	}
}

func TestOnceRemembersRefusals(t *testing.T) {
	b := fsmtest.NewFixture(t)
	r := b.Apply(b.Once(1, &core.RevokeOrphan{Caller: b.As(b.Root), Target: core.Target{Token: token.Hash{9}}}))
	if r.Code != core.NotFound {
		t.Fatalf("%+v", r)
	}
	b.WantAnswer(b.Root, 1, r)
	b.WantRefused(core.Replayed, "", b.Once(1, &core.RevokeOrphan{Caller: b.As(b.Root), Target: core.Target{Token: token.Hash{9}}}))
	stale := b.Once(2, &core.CreateToken{Caller: core.Caller{Token: b.Root, Epoch: 99}})
	b.WantStale(stale)
	b.WantNoAnswer(b.Root, 2)
	b.WantRefused(core.Forbidden, "", b.Once(3, &core.UseToken{Caller: core.Caller{Token: token.Hash{8}}}))
	b.WantNoAnswer(token.Hash{8}, 3)
}

func TestOnceChargesOnce(t *testing.T) {
	b := fsmtest.NewFixture(t)
	h := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = 2 })
	use := &core.UseToken{Caller: b.As(h)}
	first := b.MustApply(b.Once(1, use))
	b.WantRefused(core.Replayed, "", b.Once(1, use))
	if rec, _ := b.M.Lookup(h, b.At); rec.UsesLeft != 1 {
		t.Fatalf("%d uses left, want 1", rec.UsesLeft)
	}
	last := b.MustApply(b.Once(2, use))
	if last.Caller == nil || last.Caller.UsesLeft != 0 {
		t.Fatalf("%+v", last)
	}
	// The token is dead, but its answers stay accessible.
	b.WantAnswer(h, 1, first)
	b.WantAnswer(h, 2, last)
	b.WantRefused(core.Replayed, "", b.Once(2, use))
	b.WantRefused(core.Forbidden, "", b.Once(3, use))
	b.WantRefused(core.Forbidden, "", use)
}

// createUsedUpToken creates a child of parent and spends its only use with key 1.
func createUsedUpToken(b *fsmtest.Fixture, parent token.Hash) (token.Hash, token.Accessor) {
	b.Helper()
	rec := b.MustApply(b.CreateCommand(parent, func(r *token.Record) { r.NumUses = 1 })).Token
	last := b.MustApply(b.Once(1, &core.UseToken{Caller: b.As(rec.Hash)}))
	b.WantAnswer(rec.Hash, 1, last)
	return rec.Hash, rec.Accessor
}

// TestUsedUpIsStillRevoked checks that revocation and expiry make the answers of a used-up token
// inaccessible (P3).
func TestUsedUpIsStillRevoked(t *testing.T) {
	for name, kill := range map[string]func(b *fsmtest.Fixture, h, parent token.Hash, a token.Accessor){
		"by hash": func(b *fsmtest.Fixture, h, _ token.Hash, _ token.Accessor) {
			b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
		},
		"by accessor": func(b *fsmtest.Fixture, _, _ token.Hash, a token.Accessor) {
			b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Accessor: a}})
		},
		"its parent": func(b *fsmtest.Fixture, _, p token.Hash, _ token.Accessor) {
			b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: p}})
		},
		"its path": func(b *fsmtest.Fixture, _, _ token.Hash, _ token.Accessor) {
			b.MustApply(&core.RevokePrefix{Caller: b.As(b.Root), Prefix: "auth/token/"})
		},
		"deadline": func(b *fsmtest.Fixture, _, _ token.Hash, _ token.Accessor) { b.At = b.At.Add(time.Hour) },
		"a day":    func(b *fsmtest.Fixture, _, _ token.Hash, _ token.Accessor) { b.At = b.At.Add(idempotency.Lifetime) },
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewFixture(t)
			parent := b.CreateToken(b.Root, func(r *token.Record) { r.TTL = 48 * time.Hour })
			h, a := createUsedUpToken(b, parent)
			kill(b, h, parent, a)
			b.WantNoAnswer(h, 1)
			b.WantRefused(core.Forbidden, "", b.Once(1, &core.UseToken{Caller: b.As(h)}))
		})
	}
}

// TestUsedUpTokensCannotHideInACrowd checks that a revocation by filter drops the answers of all used-up
// tokens if they are too many to be evaluated.
func TestUsedUpTokensCannotHideInACrowd(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	h, _ := createUsedUpToken(b, b.Root)
	revoke := func() {
		b.MustApply(&search.RevokeByFilter{Caller: b.As(b.Root), Filter: `meta.job == "a"`, Dialect: b.M.FilterDialect()})
	}
	revoke()
	kept := *b.M.Dedup.Answers.Find(h, idempotency.Key{1}, b.At)
	kept.Memo = make([]byte, core.MaxUsedUpScan)
	b.M.Dedup.Answers.Add(kept)
	revoke()
	b.WantNoAnswer(h, 1)
}

// TestRevokingOneself checks that a caller that revoked itself keeps only the answer to that
// request.
func TestRevokingOneself(t *testing.T) {
	b := fsmtest.NewFixture(t)
	parent := b.CreateToken(b.Root, nil)
	h := b.CreateToken(parent, nil)
	b.MustApply(b.Once(1, b.CreateCommand(h, nil)))
	r := b.MustApply(b.Once(2, &core.RevokeToken{Caller: b.As(h), Target: core.Target{Token: parent}}))
	b.WantAnswer(h, 2, r)
	b.WantNoAnswer(h, 1)
	b.WantRefused(core.Replayed, "", b.Once(2, &core.RevokeToken{Caller: b.As(h), Target: core.Target{Token: parent}}))
	b.WantRefused(core.Forbidden, "", b.Once(3, b.CreateCommand(h, nil)))
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
	b.WantAnswer(h, 2, r) // the answer contains no secret
}

// TestAnswersDieWithTheirCaller checks that answers end with their caller, and that a later token
// with the same ID does not inherit them.
func TestAnswersDieWithTheirCaller(t *testing.T) {
	for name, kill := range map[string]func(*fsmtest.Fixture, token.Hash){
		"revoked": func(b *fsmtest.Fixture, h token.Hash) {
			b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
		},
		"expired": func(b *fsmtest.Fixture, _ token.Hash) {
			b.At = b.At.Add(time.Hour)
			b.MustApply(&core.ExpireTokens{Limit: 100})
		},
		"used up": func(b *fsmtest.Fixture, h token.Hash) { b.MustApply(&core.UseToken{Caller: b.As(h)}) },
	} {
		b := fsmtest.NewFixture(t)
		c := b.CreateCommand(b.Root, func(r *token.Record) { r.NumUses = 2 })
		h := b.MustApply(c).Token.Hash
		b.MustApply(b.Once(1, &core.UseToken{Caller: b.As(h)}))
		kill(b, h)
		if name != "used up" {
			b.WantNoAnswer(h, 1)
			b.MustApply(&core.Tick{})
			if n, bytes := b.M.Dedup.AnswerUsage(); n != 0 || bytes != 0 {
				t.Errorf("%s: %d answers of %d bytes are left", name, n, bytes)
			}
		}
		again := *c
		again.Token.Accessor += "-again"
		b.MustApply(&again)
		b.WantNoAnswer(h, 1)
		b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
		b.MustApply(&core.Tick{})
		b.WantNoAnswer(h, 1)
	}
}

func TestOnceIsBounded(t *testing.T) {
	b := fsmtest.NewFixture(t)
	h := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = idempotency.EarlierKeys + 5; r.TTL = 100 * time.Hour })
	var all []core.Command
	for i := range idempotency.EarlierKeys {
		o := b.Once(0, &core.UseToken{Caller: b.As(h)})
		o.Key = idempotency.Key{byte(i), byte(i >> 8), 1}
		all = append(all, o)
	}
	b.MustApplyAll(all)
	b.WantRefused(core.TooMany, fmt.Sprintf("%d idempotency keys", idempotency.EarlierKeys), b.Once(7, &core.UseToken{Caller: b.As(h)}))
	if rec, _ := b.M.Lookup(h, b.At); rec.UsesLeft != 5 {
		t.Errorf("%d uses left, want 5: a refusal for want of room charges nothing", rec.UsesLeft)
	}
	b.MustApply(b.Once(7, b.CreateCommand(b.Root, nil)))
	b.At = b.At.Add(idempotency.Lifetime)
	b.MustApply(&core.Tick{})
	if n, bytes := b.M.Dedup.AnswerUsage(); n != 0 || bytes != 0 {
		t.Errorf("%d answers of %d bytes after a day", n, bytes)
	}
	b.MustApply(b.Once(7, &core.UseToken{Caller: b.As(h)}))
}

// TestOnceKnowsMissingPolicies checks that a creation is stale if one of its policies has changed,
// because the memo warns about missing policies.
func TestOnceKnowsMissingPolicies(t *testing.T) {
	b := fsmtest.NewFixture(t)
	c := b.CreateCommand(b.Root, func(r *token.Record) { r.Policies = []string{"new"} })
	b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: "new"}})
	b.WantStale(b.Once(1, c))
	c.Caller = b.As(b.Root)
	b.MustApply(b.Once(1, c))
}
