package core_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

func orphanOf(b *fsmtest.Fixture, creator token.Hash) token.Hash {
	b.Helper()
	return b.CreateToken(creator, func(r *token.Record) { r.Parent = token.Hash{} })
}

func TestRestoreKeepsOffboardings(t *testing.T) {
	b, mt := fsmtest.NewIdentityFixture(t)
	login, amy := b.LogIn(mt, "amy")
	other, _ := b.LogIn(mt, "bob")
	orphan := orphanOf(b, login)
	batch := &core.BatchToken{Path: "auth/token/create-orphan", Created: b.At, TTL: time.Hour, Issued: b.M.StateVersion(), Login: token.Login{Creators: amy.String()}}
	before := b.Clone()
	b.At++
	b.MustApply(&entity.Offboard{Entity: amy})
	later, _ := b.LogIn(mt, "amy")
	after := b.Clone()

	if report := b.Revive(before, 10); report.Returned != 0 || report.Effects.Changes[len(report.Effects.Changes)-1].Kind != core.ChangeOfOffboarding {
		t.Errorf("got %d returned tokens and the changes %+v, want none and a kept offboarding", report.Returned, report.Effects.Changes)
	}
	b.WantAlive(false, login, orphan)
	b.WantAlive(true, other)
	if b.M.BatchAlive(batch, b.At) {
		t.Error("the batch orphan works again")
	}
	b.Restore(after, 10)
	b.WantAlive(true, later)
}

func TestRestoreReturnsNoAnswerOfAnOffboardedEntity(t *testing.T) {
	b, mt := fsmtest.NewIdentityFixture(t)
	login, amy := b.LogIn(mt, "amy")
	usedUp := b.CreateToken(login, func(r *token.Record) { r.NumUses, r.Parent = 1, token.Hash{} })
	b.MustApply(b.Once(1, &core.UseToken{Caller: b.As(usedUp)}))
	hasAnswer := func() bool {
		_, ok := b.M.Dedup.Answer(usedUp, idempotency.Key{1}, b.At)
		return ok
	}
	if !hasAnswer() {
		t.Fatal("the last use has no stored answer")
	}
	backup := b.Clone()
	b.MustApply(&entity.Offboard{Entity: amy})
	if b.Restore(backup, 10); hasAnswer() {
		t.Error("the restore has brought the answer back")
	}
}

func TestRestoreOfDeletedEntities(t *testing.T) {
	b, mt := fsmtest.NewIdentityFixture(t)
	dismissed, amy := b.LogIn(mt, "amy")
	mistaken, bob := b.LogIn(mt, "bob")
	orphans := []token.Hash{orphanOf(b, dismissed), orphanOf(b, mistaken)}
	backup := b.Clone()
	b.SetDisabled(amy, true)
	b.MustApply(&entity.DeleteEntities{Caller: b.As(b.Root), IDs: []identity.ID{amy, bob}})

	if report := b.Revive(backup, 10); report.Returned != 2 || len(report.Effects.Returned) != 2 {
		t.Errorf("got %d returned tokens and the list %+v, want the two of bob", report.Returned, report.Effects.Returned)
	}
	b.WantAlive(false, dismissed, orphans[0])
	b.WantRefused(core.Forbidden, "permission denied", b.EntityLogin(mt, "amy"))
	b.WantStanding(identity.Active, mistaken, orphans[1])
}

func TestWrapRefusesACreatorThatWasOffboardedMeanwhile(t *testing.T) {
	b, mt := fsmtest.NewIdentityFixture(t)
	_, amy := b.LogIn(mt, "amy")
	holder := wrapping.WrapHolder{Login: token.Login{Entity: amy.String()}.ForWrapping(), Decided: b.M.StateVersion()}
	b.MustApply(&entity.Offboard{Entity: amy})
	b.WantRefused(core.Forbidden, "permission denied", &wrapping.Wrap{Hash: fsmtest.NthHash(1), Accessor: "w", Path: "kv/a", TTL: time.Hour, CountsFor: holder})
}
