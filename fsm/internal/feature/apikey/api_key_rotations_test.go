package apikey_test

import (
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

func TestKeysNeedTheirClusterVersion(t *testing.T) {
	b := fsmtest.NewFixture(t)
	h := b.CreateToken(b.Root, nil)
	for _, c := range []core.Command{
		b.Rotation(h, fsmtest.NthHash(-1)), &core.RevokeKey{Key: h, Leaked: true},
		b.CreateCommand(b.Root, func(rec *token.Record) { rec.Hint = "acme_…1234" }),
		&core.PutRole{Caller: b.As(b.Root), Role: role.Role{Name: "keys", KeyMaxTTL: time.Hour}},
	} {
		b.WantRefused(core.Invalid, "cluster version 6", c)
	}
}

func TestEventsOfKeys(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	h, key := b.CreateToken(b.Root, nil), fsmtest.NthHash(-1)
	for _, step := range []struct {
		command core.Command
		want    []string
	}{
		{b.Rotation(h, key), []string{"token.rotated request", "token.renewed key"}},
		{&core.RevokeKey{Key: h, Leaked: true}, []string{"token.key_revoked leaked", "token.renewed key"}},
		{&core.RevokeKey{Key: key, Leaked: true}, []string{"token.revoked leaked"}},
	} {
		b.MustApply(step.command)
		var got []string
		for _, e := range b.M.Events() {
			got = append(got, string(e.Type)+" "+e.Cause)
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("%T: got the events %q, want %q", step.command, got, step.want)
		}
	}
}

func TestKeysOfAUsedUpTokenAreForgottenWithItsAnswers(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	h, key := b.CreateToken(b.Root, func(rec *token.Record) { rec.NumUses = 1 }), fsmtest.NthHash(-1)
	b.MustApply(b.Rotation(h, key))
	b.MustApply(&core.UseToken{Caller: b.As(h)})
	b.SnapshotAndRestore()
	if got, _ := b.M.Rotations().Resolve(key, b.At); got != h {
		t.Errorf("after its last use the key stands for %s, want %s", got, h)
	}
	b.At = b.At.Add(idempotency.Lifetime + time.Second)
	b.MustApply(&core.Tick{})
	if n := b.M.MemoryByArea()["rotated_keys"]; n != 0 {
		t.Errorf("the rotation still takes %d bytes", n)
	}
}

func TestNoTokenTakesTheKeyOfAnother(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	h, other, key := b.CreateToken(b.Root, nil), b.CreateToken(b.Root, nil), fsmtest.NthHash(-1)
	b.MustApply(b.Rotation(h, key))
	withKey := func(rec *token.Record) { rec.Hash = key }
	b.WantRefused(core.Invalid, "duplicate", b.CreateCommand(b.Root, withKey))
	b.WantRefused(core.Invalid, "duplicate", b.Rotation(other, key))
	b.MustApplyAll([]core.Command{&core.RevokeKey{Caller: b.As(b.Root), Key: key}, b.CreateCommand(b.Root, withKey)})
	if got, _ := b.M.Rotations().Resolve(key, b.At); got != key {
		t.Errorf("the key of a revoked token still stands for %s", got)
	}
	b.Check()
}

func TestRestoreNamesTheTokensWhoseKeysReturn(t *testing.T) {
	for name, c := range map[string]struct{ before, after int }{
		"first rotation": {0, 1}, "early end of the overlap": {1, 2}, "second rotation": {2, 3}, "no change": {1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewFixture(t)
			b.UpgradeCluster()
			h := b.CreateToken(b.Root, nil)
			steps := []func() core.Command{
				func() core.Command { return b.Rotation(h, fsmtest.NthHash(-1)) },
				func() core.Command { return &core.RevokeKey{Key: h, Leaked: true} },
				func() core.Command { return b.Rotation(h, fsmtest.NthHash(-2)) },
			}
			for _, step := range steps[:c.before] {
				b.MustApply(step())
			}
			past := b.Clone()
			var want []string
			for _, step := range steps[c.before:c.after] {
				b.MustApply(step())
				want = []string{"token_key reverts " + string(fsmtest.MustLookup(b, h).Accessor)}
			}
			fsmtest.WantChanges(t, b.Revive(past, 10), want...)
		})
	}
}

func TestAnEndedKeyRevokesItsSuccessorFromVersion7(t *testing.T) {
	for version, wantAlive := range map[uint32]bool{core.KeyVersion: true, core.LineageVersion: false} {
		b := fsmtest.NewFixture(t)
		b.MustApply(&core.SetClusterVersion{Version: version})
		h := b.CreateToken(b.Root, nil)
		for i := range 3 {
			c := b.Rotation(h, fsmtest.NthHash(-1-i))
			c.Caller, c.OverlapEnd = b.As(h), 0
			b.MustApply(c)
		}
		b.SnapshotAndRestore()
		b.MustApply(&core.RevokeKey{Key: h, Leaked: true})
		if _, alive := b.M.Lookup(h, b.At); alive != wantAlive {
			t.Errorf("version %d: the token is alive: %v, want %v", version, alive, wantAlive)
		}
	}
}
