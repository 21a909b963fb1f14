package fsm

import (
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/apikey"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// rotation gives the token h a new key, with an overlap of a minute.
func (b *fixture) rotation(h, key token.Hash) *apikey.RotateToken {
	return &apikey.RotateToken{Caller: b.as(b.root), Target: mustLookup(b, h).Accessor, Key: key, Hint: "acme_…1234", OverlapEnd: b.at.Add(time.Minute)}
}

func TestKeysNeedTheirClusterVersion(t *testing.T) {
	b := newFixture(t)
	h := b.createToken(b.root, nil)
	for _, c := range []core.Command{
		b.rotation(h, nthHash(-1)), &core.RevokeKey{Key: h, Leaked: true},
		b.createCommand(b.root, func(rec *token.Record) { rec.Hint = "acme_…1234" }),
		&core.PutRole{Caller: b.as(b.root), Role: role.Role{Name: "keys", KeyMaxTTL: time.Hour}},
	} {
		b.wantRefused(core.Invalid, "cluster version 6", c)
	}
}

func TestEventsOfKeys(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	h, key := b.createToken(b.root, nil), nthHash(-1)
	for _, step := range []struct {
		command core.Command
		want    []string
	}{
		{b.rotation(h, key), []string{"token.rotated request", "token.renewed key"}},
		{&core.RevokeKey{Key: h, Leaked: true}, []string{"token.key_revoked leaked", "token.renewed key"}},
		{&core.RevokeKey{Key: key, Leaked: true}, []string{"token.revoked leaked"}},
	} {
		b.mustApply(step.command)
		var got []string
		for _, e := range b.m.Events() {
			got = append(got, string(e.Type)+" "+e.Cause)
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("%T: got the events %q, want %q", step.command, got, step.want)
		}
	}
}

func TestKeysOfAUsedUpTokenAreForgottenWithItsAnswers(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	h, key := b.createToken(b.root, func(rec *token.Record) { rec.NumUses = 1 }), nthHash(-1)
	b.mustApply(b.rotation(h, key))
	b.mustApply(&core.UseToken{Caller: b.as(h)})
	b.snapshotAndRestore()
	if got, _ := b.m.Rotations().Resolve(key, b.at); got != h {
		t.Errorf("after its last use the key stands for %s, want %s", got, h)
	}
	b.at = b.at.Add(idempotency.Lifetime + time.Second)
	b.mustApply(&core.Tick{})
	if n := b.m.MemoryByArea()["rotated_keys"]; n != 0 {
		t.Errorf("the rotation still takes %d bytes", n)
	}
}

func TestNoTokenTakesTheKeyOfAnother(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	h, other, key := b.createToken(b.root, nil), b.createToken(b.root, nil), nthHash(-1)
	b.mustApply(b.rotation(h, key))
	withKey := func(rec *token.Record) { rec.Hash = key }
	b.wantRefused(core.Invalid, "duplicate", b.createCommand(b.root, withKey))
	b.wantRefused(core.Invalid, "duplicate", b.rotation(other, key))
	b.mustApplyAll([]core.Command{&core.RevokeKey{Caller: b.as(b.root), Key: key}, b.createCommand(b.root, withKey)})
	if got, _ := b.m.Rotations().Resolve(key, b.at); got != key {
		t.Errorf("the key of a revoked token still stands for %s", got)
	}
	b.check()
}

func TestRestoreNamesTheTokensWhoseKeysReturn(t *testing.T) {
	for name, c := range map[string]struct{ before, after int }{
		"first rotation": {0, 1}, "early end of the overlap": {1, 2}, "second rotation": {2, 3}, "no change": {1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			b.upgradeCluster()
			h := b.createToken(b.root, nil)
			steps := []func() core.Command{
				func() core.Command { return b.rotation(h, nthHash(-1)) },
				func() core.Command { return &core.RevokeKey{Key: h, Leaked: true} },
				func() core.Command { return b.rotation(h, nthHash(-2)) },
			}
			for _, step := range steps[:c.before] {
				b.mustApply(step())
			}
			past := b.clone()
			var want []string
			for _, step := range steps[c.before:c.after] {
				b.mustApply(step())
				want = []string{"token_key reverts " + string(mustLookup(b, h).Accessor)}
			}
			wantChanges(t, b.restore(past, 10), want...)
		})
	}
}

func TestAnEndedKeyRevokesItsSuccessorFromVersion7(t *testing.T) {
	for version, wantAlive := range map[uint32]bool{core.KeyVersion: true, core.LineageVersion: false} {
		b := newFixture(t)
		b.mustApply(&core.SetClusterVersion{Version: version})
		h := b.createToken(b.root, nil)
		for i := range 3 {
			c := b.rotation(h, nthHash(-1-i))
			c.Caller, c.OverlapEnd = b.as(h), 0
			b.mustApply(c)
		}
		b.snapshotAndRestore()
		b.mustApply(&core.RevokeKey{Key: h, Leaked: true})
		if _, alive := b.m.Lookup(h, b.at); alive != wantAlive {
			t.Errorf("version %d: the token is alive: %v, want %v", version, alive, wantAlive)
		}
	}
}
