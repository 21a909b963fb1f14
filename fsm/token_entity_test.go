package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/quotacount"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/token"
)

func (b *fixture) orphanOf(creator token.Hash) token.Hash {
	b.Helper()
	return b.createToken(creator, func(r *token.Record) { r.Parent = token.Hash{} })
}

func TestRestoreKeepsOffboardings(t *testing.T) {
	b, mt := newIdentityFixture(t)
	login, amy := b.logIn(mt, "amy")
	other, _ := b.logIn(mt, "bob")
	orphan := b.orphanOf(login)
	batch := &core.BatchToken{Path: "auth/token/create-orphan", Created: b.at, TTL: time.Hour, Issued: b.m.StateVersion(), Login: token.Login{Creators: amy.String()}}
	before := b.clone()
	b.mustApply(&entity.Offboard{Entity: amy})
	later, _ := b.logIn(mt, "amy")
	after := b.clone()

	if report := b.restore(before, 10); report.Returned != 0 || report.Effects.Changes[len(report.Effects.Changes)-1].Kind != core.changeOfOffboarding {
		t.Errorf("got %d returned tokens and the changes %+v, want none and a kept offboarding", report.Returned, report.Effects.Changes)
	}
	b.wantAlive(false, login, orphan)
	b.wantAlive(true, other)
	if b.m.BatchAlive(batch, b.at) {
		t.Error("the batch orphan works again")
	}
	b.restore(after, 10)
	b.wantAlive(true, later)
}

func TestRestoreReturnsNoAnswerOfAnOffboardedEntity(t *testing.T) {
	b, mt := newIdentityFixture(t)
	login, amy := b.logIn(mt, "amy")
	usedUp := b.createToken(login, func(r *token.Record) { r.NumUses, r.Parent = 1, token.Hash{} })
	b.mustApply(b.once(1, &core.UseToken{Caller: b.as(usedUp)}))
	hasAnswer := func() bool {
		_, ok := b.m.Dedup.Answer(usedUp, idempotency.Key{1}, b.at)
		return ok
	}
	if !hasAnswer() {
		t.Fatal("the last use has no stored answer")
	}
	backup := b.clone()
	b.mustApply(&entity.Offboard{Entity: amy})
	if b.restore(backup, 10); hasAnswer() {
		t.Error("the restore has brought the answer back")
	}
}

func TestRestoreOfDeletedEntities(t *testing.T) {
	b, mt := newIdentityFixture(t)
	dismissed, amy := b.logIn(mt, "amy")
	mistaken, bob := b.logIn(mt, "bob")
	orphans := []token.Hash{b.orphanOf(dismissed), b.orphanOf(mistaken)}
	backup := b.clone()
	b.setDisabled(amy, true)
	b.mustApply(&entity.DeleteEntities{Caller: b.as(b.root), IDs: []identity.ID{amy, bob}})

	if report := b.restore(backup, 10); report.Returned != 2 || len(report.Effects.Returned) != 2 {
		t.Errorf("got %d returned tokens and the list %+v, want the two of bob", report.Returned, report.Effects.Returned)
	}
	b.wantAlive(false, dismissed, orphans[0])
	b.wantRefused(core.Forbidden, "permission denied", b.entityLogin(mt, "amy"))
	b.wantStanding(identity.Active, mistaken, orphans[1])
}

func TestWrapRefusesACreatorThatWasOffboardedMeanwhile(t *testing.T) {
	b, mt := newIdentityFixture(t)
	_, amy := b.logIn(mt, "amy")
	holder := wrapping.WrapHolder{Login: token.Login{Entity: amy.String()}.ForWrapping(), Decided: b.m.StateVersion()}
	b.mustApply(&entity.Offboard{Entity: amy})
	b.wantRefused(core.Forbidden, "permission denied", &wrapping.Wrap{Hash: nthHash(1), Accessor: "w", Path: "kv/a", TTL: time.Hour, CountsFor: holder})
}

func TestMovedLeaseQuotaAdmitsNothingDuringItsRecount(t *testing.T) {
	t.Parallel()
	b := newFixture(t)
	b.upgradeCluster()
	b.mustApply(b.leaseQuota("q", quota.Scope{Mount: "auth/token/", Suffix: "create"}, 1, 0))
	for i := range 3 * quotacount.TokenStep {
		rec := token.Record{Hash: nthHash(i), Accessor: token.Accessor(fmt.Sprint("n", i)), Type: token.Service, Path: "auth/token/create-orphan"}
		if _, r := b.m.InsertToken(&rec, 0, 0); r.Code != 0 {
			t.Fatal(r.Refusal)
		}
	}
	results := b.applyEntry(
		b.leaseQuota("q", quota.Scope{Mount: "auth/token/"}, 1, 0),
		b.createCommand(b.root, nil), b.createCommand(b.root, func(r *token.Record) { r.Path = "sys/wrapping/wrap" }),
	)
	if results[1].Code != core.Unavailable || results[2].Code != 0 {
		t.Errorf("got %+v below the quota and %+v elsewhere, want only the first to be unavailable", results[1], results[2])
	}
	for leases.QuotasOf(b.m).Recounting() {
		b.applyEntry(new(core.Tick))
	}
	b.wantRefused(core.TooMany, quotaExceeded, b.createCommand(b.root, func(r *token.Record) { r.Hash = nthHash(-1) }))
}
