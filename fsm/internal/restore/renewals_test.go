package restore_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

func renewalForADay(b *fsmtest.Fixture, h token.Hash) *core.RenewToken {
	return &core.RenewToken{Caller: b.As(h), Target: core.Target{Token: h}, Increment: 24 * time.Hour, MaxTTL: 48 * time.Hour}
}

func passFirstDeadline(b *fsmtest.Fixture) {
	b.At = b.At.Add(2 * time.Hour)
	b.MustApply(&core.ExpireTokens{Limit: 10})
}

func TestRestoresKeepRenewals(t *testing.T) {
	for _, way := range []string{"snapshot", "moment", "moment before a gap"} {
		t.Run(way, func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			service, idle := b.CreateToken(b.Root, nil), b.CreateToken(b.Root, nil)
			child := b.CreateToken(service, func(r *token.Record) { r.TTL = 5 * time.Hour })
			past, rw := b.Clone(), b.MarkMoment(restore.RewindConfig{})
			if b.At = b.At.Add(time.Minute); way == "moment before a gap" {
				b.M = b.Clone()
			}
			want := b.MustApply(renewalForADay(b, service)).Token.Deadline
			if passFirstDeadline(b); way == "moment before a gap" {
				rw.Continue(b.M, false)
			}
			if way == "snapshot" {
				b.Restore(past, 10)
			} else {
				b.Rewind(rw)
			}
			b.WantAlive(true, service, child)
			b.WantAlive(false, idle)
			if got := fsmtest.MustLookup(b, service).Deadline; got != want {
				t.Errorf("got the deadline %d, want %d", got, want)
			}
		})
	}
}

func TestRewindKeepsOnlyTheRenewalsThatAreNotUndone(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	victim, intruder, revoked := b.CreateToken(b.Root, nil), b.CreateToken(b.Root, nil), b.CreateToken(b.Root, nil)
	rw := b.MarkMoment(restore.RewindConfig{Undo: []string{"mistake", string(fsmtest.MustLookup(b, intruder).Accessor)}})
	for _, h := range []token.Hash{victim, intruder, revoked} {
		b.MustApply(renewalForADay(b, h))
	}
	passFirstDeadline(b)
	b.MustApply(b.ForRequest("mistake", &core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: victim}}))
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: revoked}})
	b.Rewind(rw)
	b.WantAlive(true, victim)
	b.WantAlive(false, intruder, revoked)
}

func TestTakingARestoreBackRevivesTheTokensWhoseRenewalItHasDropped(t *testing.T) {
	for _, expiresAtOnce := range []bool{true, false} {
		b := fsmtest.NewCurrentFixture(t)
		service, revoked := b.CreateToken(b.Root, nil), b.CreateToken(b.Root, nil)
		b.At = b.At.Add(time.Minute)
		b.MustApply(&core.Tick{})
		first := b.MarkMoment(restore.RewindConfig{Undo: []string{"renewals"}})
		b.MustApply(b.ForRequest("renewals", renewalForADay(b, service)))
		b.MustApply(b.ForRequest("renewals", renewalForADay(b, revoked)))
		if expiresAtOnce {
			passFirstDeadline(b)
		}
		second, err := restore.NewRewind(b.Clone(), restore.RewindConfig{AtEnd: true})
		if err != nil {
			t.Fatal(err)
		}
		b.Rewind(first)
		second.Continue(b.M, false)
		passFirstDeadline(b)
		b.WantAlive(false, service)
		b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: revoked}})
		b.Rewind(second)
		b.WantAlive(true, service)
		b.WantAlive(false, revoked)
	}
}

func TestRestoresKeepTheLastDataOfALogin(t *testing.T) {
	for _, toMoment := range []bool{false, true} {
		b := fsmtest.NewCurrentFixture(t)
		mt := b.EnableAuthMount("p")
		login := b.Login(mt, "amy")
		b.MustApply(login)
		h := login.Login.Token.Hash
		past, rw := b.Clone(), b.MarkMoment(restore.RewindConfig{})
		b.At = b.At.Add(time.Minute)
		for _, data := range []string{"d renewed", "", "other role"} {
			renewal := b.Transaction(mt)
			renewal.Renew = &core.Renewal{Target: core.Target{Token: h}, DefaultTTL: time.Minute, MaxTTL: time.Hour, Data: data}
			b.MustApply(renewal)
		}
		if toMoment {
			b.Rewind(rw)
		} else {
			b.Restore(past, 10)
		}
		if got := fsmtest.MustLookup(b, h).Login.Data; got != "d renewed" {
			t.Errorf("to a moment: %v: got the data %q, want that of the first renewal", toMoment, got)
		}
	}
}
