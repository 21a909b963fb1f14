package fsm

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// once wraps c with the idempotency key n and the request digest n.
func (b *fixture) once(n byte, c core.Command) *core.Once { return b.onceAs(n, n, c) }

func (b *fixture) onceAs(key, request byte, c core.Command) *core.Once {
	b.Helper()
	o, err := core.NewOnce(idempotency.Key{key}, idempotency.Digest{request}, []byte{key, 0x77}, c)
	if err != nil {
		b.Fatal(err)
	}
	return o
}

// wantAnswer expects the remembered result r for the caller's key n.
func (b *fixture) wantAnswer(caller token.Hash, n byte, r core.Result) {
	b.Helper()
	a, ok := b.m.Dedup.Answer(caller, idempotency.Key{n}, b.at)
	if !ok || !reflect.DeepEqual(a.Result, r) || a.Request != (idempotency.Digest{n}) || string(a.Memo) != string([]byte{n, 0x77}) {
		b.Errorf("key %d: %v %+v, want %+v", n, ok, a, r)
	}
}

func (b *fixture) wantNoAnswer(caller token.Hash, n byte) {
	b.Helper()
	if a, ok := b.m.Dedup.Answer(caller, idempotency.Key{n}, b.at); ok {
		b.Errorf("key %d is answered %+v, want nothing", n, a)
	}
}

func (b *fixture) tokenCount() uint64 { return b.m.Tokens.Count(b.at) }

func TestOnceHappensOnce(t *testing.T) {
	b := newFixture(t)
	first := b.mustApply(b.once(1, b.createCommand(b.root, nil)))
	n := b.tokenCount()
	b.wantAnswer(b.root, 1, first)
	// retry with another token ID
	b.wantRefused(core.Replayed, "", b.once(1, b.createCommand(b.root, nil)))
	b.wantRefused(core.KeyReused, "another request", b.onceAs(1, 2, b.createCommand(b.root, nil)))
	if b.tokenCount() != n {
		t.Errorf("%d tokens after sending it again, want %d", b.tokenCount(), n)
	}
	b.mustApply(b.once(2, b.createCommand(b.root, nil)))
	other := b.createToken(b.root, nil)
	b.mustApply(b.once(1, &core.RenewToken{Caller: b.as(other), Target: core.Target{Token: other}, DefaultTTL: time.Hour, MaxTTL: 2 * time.Hour}))
	if got := b.tokenCount(); got != n+2 {
		t.Errorf("%d tokens, want %d: keys of other callers are other keys", got, n+2)
	}
}

func TestOnceRemembersRefusals(t *testing.T) {
	b := newFixture(t)
	r := b.apply(b.once(1, &core.RevokeOrphan{Caller: b.as(b.root), Target: core.Target{Token: token.Hash{9}}}))
	if r.Code != core.NotFound {
		t.Fatalf("%+v", r)
	}
	b.wantAnswer(b.root, 1, r)
	b.wantRefused(core.Replayed, "", b.once(1, &core.RevokeOrphan{Caller: b.as(b.root), Target: core.Target{Token: token.Hash{9}}}))
	stale := b.once(2, &core.CreateToken{Caller: core.Caller{Token: b.root, Epoch: 99}})
	b.wantStale(stale)
	b.wantNoAnswer(b.root, 2)
	b.wantRefused(core.Forbidden, "", b.once(3, &core.UseToken{Caller: core.Caller{Token: token.Hash{8}}}))
	b.wantNoAnswer(token.Hash{8}, 3)
}

func TestOnceChargesOnce(t *testing.T) {
	b := newFixture(t)
	h := b.createToken(b.root, func(r *token.Record) { r.NumUses = 2 })
	use := &core.UseToken{Caller: b.as(h)}
	first := b.mustApply(b.once(1, use))
	b.wantRefused(core.Replayed, "", b.once(1, use))
	if rec, _ := b.m.Lookup(h, b.at); rec.UsesLeft != 1 {
		t.Fatalf("%d uses left, want 1", rec.UsesLeft)
	}
	last := b.mustApply(b.once(2, use))
	if last.Caller == nil || last.Caller.UsesLeft != 0 {
		t.Fatalf("%+v", last)
	}
	// The token is dead, but its answers stay accessible.
	b.wantAnswer(h, 1, first)
	b.wantAnswer(h, 2, last)
	b.wantRefused(core.Replayed, "", b.once(2, use))
	b.wantRefused(core.Forbidden, "", b.once(3, use))
	b.wantRefused(core.Forbidden, "", use)
}

// createUsedUpToken creates a child of parent and spends its only use with key 1.
func (b *fixture) createUsedUpToken(parent token.Hash) (token.Hash, token.Accessor) {
	b.Helper()
	rec := b.mustApply(b.createCommand(parent, func(r *token.Record) { r.NumUses = 1 })).Token
	last := b.mustApply(b.once(1, &core.UseToken{Caller: b.as(rec.Hash)}))
	b.wantAnswer(rec.Hash, 1, last)
	return rec.Hash, rec.Accessor
}

// TestUsedUpIsStillRevoked checks that revocation and expiry make the answers of a used-up token
// inaccessible (P3).
func TestUsedUpIsStillRevoked(t *testing.T) {
	for name, kill := range map[string]func(b *fixture, h, parent token.Hash, a token.Accessor){
		"by hash": func(b *fixture, h, _ token.Hash, _ token.Accessor) {
			b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}})
		},
		"by accessor": func(b *fixture, _, _ token.Hash, a token.Accessor) {
			b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Accessor: a}})
		},
		"its parent": func(b *fixture, _, p token.Hash, _ token.Accessor) {
			b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: p}})
		},
		"its path": func(b *fixture, _, _ token.Hash, _ token.Accessor) {
			b.mustApply(&core.RevokePrefix{Caller: b.as(b.root), Prefix: "auth/token/"})
		},
		"deadline": func(b *fixture, _, _ token.Hash, _ token.Accessor) { b.at = b.at.Add(time.Hour) },
		"a day":    func(b *fixture, _, _ token.Hash, _ token.Accessor) { b.at = b.at.Add(idempotency.Lifetime) },
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			parent := b.createToken(b.root, func(r *token.Record) { r.TTL = 48 * time.Hour })
			h, a := b.createUsedUpToken(parent)
			kill(b, h, parent, a)
			b.wantNoAnswer(h, 1)
			b.wantRefused(core.Forbidden, "", b.once(1, &core.UseToken{Caller: b.as(h)}))
		})
	}
}

// TestUsedUpTokensCannotHideInACrowd checks that a revocation by filter drops the answers of all used-up
// tokens if they are too many to be evaluated.
func TestUsedUpTokensCannotHideInACrowd(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	h, _ := b.createUsedUpToken(b.root)
	revoke := func() {
		b.mustApply(&search.RevokeByFilter{Caller: b.as(b.root), Filter: `meta.job == "a"`, Dialect: b.m.FilterDialect()})
	}
	revoke()
	kept := *b.m.Dedup.Answers.Find(h, idempotency.Key{1}, b.at)
	kept.Memo = make([]byte, core.maxUsedUpScan)
	b.m.Dedup.Answers.Add(kept)
	revoke()
	b.wantNoAnswer(h, 1)
}

// TestRevokingOneself checks that a caller that revoked itself keeps only the answer to that
// request.
func TestRevokingOneself(t *testing.T) {
	b := newFixture(t)
	parent := b.createToken(b.root, nil)
	h := b.createToken(parent, nil)
	b.mustApply(b.once(1, b.createCommand(h, nil)))
	r := b.mustApply(b.once(2, &core.RevokeToken{Caller: b.as(h), Target: core.Target{Token: parent}}))
	b.wantAnswer(h, 2, r)
	b.wantNoAnswer(h, 1)
	b.wantRefused(core.Replayed, "", b.once(2, &core.RevokeToken{Caller: b.as(h), Target: core.Target{Token: parent}}))
	b.wantRefused(core.Forbidden, "", b.once(3, b.createCommand(h, nil)))
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}})
	b.wantAnswer(h, 2, r) // the answer contains no secret
}

// TestAnswersDieWithTheirCaller checks that answers end with their caller, and that a later token
// with the same ID does not inherit them.
func TestAnswersDieWithTheirCaller(t *testing.T) {
	for name, kill := range map[string]func(*fixture, token.Hash){
		"revoked": func(b *fixture, h token.Hash) {
			b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}})
		},
		"expired": func(b *fixture, _ token.Hash) {
			b.at = b.at.Add(time.Hour)
			b.mustApply(&core.ExpireTokens{Limit: 100})
		},
		"used up": func(b *fixture, h token.Hash) { b.mustApply(&core.UseToken{Caller: b.as(h)}) },
	} {
		b := newFixture(t)
		c := b.createCommand(b.root, func(r *token.Record) { r.NumUses = 2 })
		h := b.mustApply(c).Token.Hash
		b.mustApply(b.once(1, &core.UseToken{Caller: b.as(h)}))
		kill(b, h)
		if name != "used up" {
			b.wantNoAnswer(h, 1)
			b.mustApply(&core.Tick{})
			if n, bytes := b.m.Dedup.AnswerUsage(); n != 0 || bytes != 0 {
				t.Errorf("%s: %d answers of %d bytes are left", name, n, bytes)
			}
		}
		again := *c
		again.Token.Accessor += "-again"
		b.mustApply(&again)
		b.wantNoAnswer(h, 1)
		b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}})
		b.mustApply(&core.Tick{})
		b.wantNoAnswer(h, 1)
	}
}

func TestOnceIsBounded(t *testing.T) {
	b := newFixture(t)
	h := b.createToken(b.root, func(r *token.Record) { r.NumUses = idempotency.MaxKeys + 5; r.TTL = 100 * time.Hour })
	var all []core.Command
	for i := range idempotency.MaxKeys {
		o := b.once(0, &core.UseToken{Caller: b.as(h)})
		o.Key = idempotency.Key{byte(i), byte(i >> 8), 1}
		all = append(all, o)
	}
	b.mustApplyAll(all)
	b.wantRefused(core.TooMany, fmt.Sprintf("%d idempotency keys", idempotency.MaxKeys), b.once(7, &core.UseToken{Caller: b.as(h)}))
	if rec, _ := b.m.Lookup(h, b.at); rec.UsesLeft != 5 {
		t.Errorf("%d uses left, want 5: a refusal for want of room charges nothing", rec.UsesLeft)
	}
	b.mustApply(b.once(7, b.createCommand(b.root, nil)))
	b.at = b.at.Add(idempotency.Lifetime)
	b.mustApply(&core.Tick{})
	if n, bytes := b.m.Dedup.AnswerUsage(); n != 0 || bytes != 0 {
		t.Errorf("%d answers of %d bytes after a day", n, bytes)
	}
	b.mustApply(b.once(7, &core.UseToken{Caller: b.as(h)}))
}

// TestOnceKnowsMissingPolicies checks that a creation is stale if one of its policies has changed,
// because the memo warns about missing policies.
func TestOnceKnowsMissingPolicies(t *testing.T) {
	b := newFixture(t)
	c := b.createCommand(b.root, func(r *token.Record) { r.Policies = []string{"new"} })
	b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: "new"}})
	b.wantStale(b.once(1, c))
	c.Caller = b.as(b.root)
	b.mustApply(b.once(1, c))
}
