package loginmfa_test

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
)

func TestMFANeedsItsClusterVersion(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.WantRefused(core.Invalid, "cluster version 5", b.PutMFAMethod("m"))
}

func TestCompletedMFARequestsAreForgottenAtTheirDeadline(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	b.MustApply(b.PutMFAMethod("m"))
	amy := b.AddMFAEntity(1)
	b.MustApply(b.AddMFASecret(amy, "s"))
	before, c := b.M.MemoryByArea()["mfa"], b.VerifyMFA(amy, "s", 100)
	b.MustApply(c)
	b.SnapshotAndRestore()
	c.Attempts[0].Step++
	b.WantRefused(core.Invalid, "completed already", c)
	b.At = c.Request.Deadline
	b.WantRefused(core.Invalid, "expired", c)
	if after := b.M.MemoryByArea()["mfa"]; after != before {
		t.Errorf("the area has %d bytes, want %d as before the login", after, before)
	}
}

func TestRestoreKeepsPresentMFASecrets(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	b.MustApply(b.PutMFAMethod("m"))
	used, locked, destroyed, late, deleted := b.AddMFAEntity(1), b.AddMFAEntity(2), b.AddMFAEntity(3), b.AddMFAEntity(4), b.AddMFAEntity(5)
	for _, entity := range []string{used, locked, destroyed, deleted} {
		b.MustApply(b.AddMFASecret(entity, "s"))
	}
	past := b.Clone()

	b.MustApply(b.VerifyMFA(used, "s", 100))
	for range 2 {
		b.WantRefused(core.Forbidden, "is wrong", b.VerifyMFA(locked, "s", 0))
	}
	b.MustApply(&loginmfa.DestroyMFASecret{Caller: b.As(b.Root), Method: "m", Entity: destroyed})
	b.MustApply(b.AddMFASecret(late, "s"))
	b.MustApply(&entity.DeleteEntities{Caller: b.As(b.Root), IDs: []identity.ID{{0xfa, 5}}})
	report := b.Restore(past, 10)

	b.WantRefused(core.Forbidden, "already used", b.VerifyMFA(used, "s", 100))
	b.WantRefused(core.Forbidden, "attempts were exceeded", b.VerifyMFA(locked, "s", 100))
	b.WantStale(b.VerifyMFA(destroyed, "s", 100))
	b.MustApply(b.VerifyMFA(late, "s", 100))
	b.MustApply(b.VerifyMFA(deleted, "s", 100))
	report.Effects.Changes = slices.DeleteFunc(report.Effects.Changes, func(c core.RestoreChange) bool { return c.Kind != loginmfa.ChangeOfMFASecret })
	fsmtest.WantChanges(t, report, "mfa_secret kept m/"+late, "mfa_secret omitted m/"+destroyed, "mfa_secret returns m/"+deleted)
}

func TestRestoreKeepsTheSecretOfANewerEntity(t *testing.T) {
	b, mt := fsmtest.NewIdentityFixture(t)
	b.MustApply(b.PutMFAMethod("m"))
	past := b.Clone()
	_, amy := b.LogIn(mt, "amy")
	b.MustApply(b.AddMFASecret(amy.String(), "s"))
	b.MustApply(&entity.PutEntity{Caller: b.As(b.Root), Change: identity.EntityChange{ID: amy, Policies: &[]string{"admin"}}})
	b.Restore(past, 0)

	if _, got := b.LogIn(mt, "amy"); got != amy {
		t.Errorf("got the entity %s, want %s, which has the secret", got, amy)
	}
	b.MustApply(b.VerifyMFA(amy.String(), "s", 100))
	b.WantIdentityPolicies(amy)
}
