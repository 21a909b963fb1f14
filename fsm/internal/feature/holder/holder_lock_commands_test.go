package holder_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

func TestLockOfAHolderWhoseAncestorHasEndedIsLeftToAdministrators(t *testing.T) {
	for version, want := range map[uint32]core.Code{holder.EndedHolderVersion - 1: 0, holder.EndedHolderVersion: core.NotFound} {
		b := fsmtest.NewAuditedFixture(t) // a dead token stays until its death is audited
		b.MustApply(&core.SetClusterVersion{Version: version})
		method := b.EnableAuthMount("up")
		login, _ := b.LogIn(method, "amy")
		otherLogin, _ := b.LogIn(method, "amy")
		locker := b.CreateToken(login, nil)
		between := b.CreateToken(locker, nil)
		locked := fsmtest.MustLookup(b, b.CreateToken(between, nil)).Accessor
		b.MustApply(&holder.LockOwn{Caller: b.As(locker), Targets: []token.Accessor{locked}, Name: "l"})
		b.MustApply(&core.RevokeOrphan{Target: core.Target{Token: between}})
		b.MustApply(&core.RevokeToken{Target: core.Target{Token: login}})

		if got := b.Apply(&holder.UnlockOwn{Caller: b.As(otherLogin), Entity: true, Target: locked}); got.Code != want {
			t.Errorf("cluster version %d: got code %d (%s), want %d", version, got.Code, got.Message, want)
		}
	}
}
