package fsm

import (
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/mfa"
)

var testTOTP = mfa.Parameters{Algorithm: "SHA1", Digits: 6, Period: 30 * time.Second, Skew: 1}

func (b *fixture) putMFAMethod(id string) *loginmfa.PutMFAMethod {
	return &loginmfa.PutMFAMethod{Caller: b.as(b.root), Method: mfa.Method{ID: id, Issuer: "test", Parameters: testTOTP, KeySize: 20, MaxAttempts: 2}}
}

// addMFAEntity creates an entity, and returns its ID.
func (b *fixture) addMFAEntity(n byte) string {
	id := identity.ID{0xfa, n}
	b.applyEntry(&entity.PutEntity{Caller: b.as(b.root), Change: identity.EntityChange{ID: id, Create: true}})
	return id.String()
}

func (b *fixture) addMFASecret(entity, id string) *loginmfa.AddMFASecret {
	return &loginmfa.AddMFASecret{Caller: b.as(b.root), Secret: mfa.Secret{Method: "m", Entity: entity, ID: id, SealedKey: []byte("sealed"), Parameters: testTOTP}}
}

// verifyMFA returns the command for a new login with a passcode of the method "m".
func (b *fixture) verifyMFA(entity, secret string, step mfa.Step) *loginmfa.VerifyMFA {
	b.next++
	return &loginmfa.VerifyMFA{
		Request: loginmfa.MFARequest{Nonce: [16]byte{b.next}, Deadline: b.at.Add(time.Minute)}, Entity: entity,
		Attempts: []loginmfa.MFAAttempt{{Method: "m", SecretID: secret, Step: step}}, Constraints: [][]string{{"m"}},
	}
}

func TestMFANeedsItsClusterVersion(t *testing.T) {
	b := newFixture(t)
	b.wantRefused(core.Invalid, "cluster version 5", b.putMFAMethod("m"))
}

func TestCompletedMFARequestsAreForgottenAtTheirDeadline(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	b.mustApply(b.putMFAMethod("m"))
	amy := b.addMFAEntity(1)
	b.mustApply(b.addMFASecret(amy, "s"))
	before, c := b.m.MemoryByArea()["mfa"], b.verifyMFA(amy, "s", 100)
	b.mustApply(c)
	b.snapshotAndRestore()
	c.Attempts[0].Step++
	b.wantRefused(core.Invalid, "completed already", c)
	b.at = c.Request.Deadline
	b.wantRefused(core.Invalid, "expired", c)
	if after := b.m.MemoryByArea()["mfa"]; after != before {
		t.Errorf("the area has %d bytes, want %d as before the login", after, before)
	}
}

func TestRestoreKeepsPresentMFASecrets(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	b.mustApply(b.putMFAMethod("m"))
	used, locked, destroyed, late, deleted := b.addMFAEntity(1), b.addMFAEntity(2), b.addMFAEntity(3), b.addMFAEntity(4), b.addMFAEntity(5)
	for _, entity := range []string{used, locked, destroyed, deleted} {
		b.mustApply(b.addMFASecret(entity, "s"))
	}
	past := b.clone()

	b.mustApply(b.verifyMFA(used, "s", 100))
	for range 2 {
		b.wantRefused(core.Forbidden, "is wrong", b.verifyMFA(locked, "s", 0))
	}
	b.mustApply(&loginmfa.DestroyMFASecret{Caller: b.as(b.root), Method: "m", Entity: destroyed})
	b.mustApply(b.addMFASecret(late, "s"))
	b.mustApply(&entity.DeleteEntities{Caller: b.as(b.root), IDs: []identity.ID{{0xfa, 5}}})
	report := b.restore(past, 10)

	b.wantRefused(core.Forbidden, "already used", b.verifyMFA(used, "s", 100))
	b.wantRefused(core.Forbidden, "attempts were exceeded", b.verifyMFA(locked, "s", 100))
	b.wantStale(b.verifyMFA(destroyed, "s", 100))
	b.mustApply(b.verifyMFA(late, "s", 100))
	b.mustApply(b.verifyMFA(deleted, "s", 100))
	report.Effects.Changes = slices.DeleteFunc(report.Effects.Changes, func(c core.RestoreChange) bool { return c.Kind != loginmfa.changeOfMFASecret })
	wantChanges(t, report, "mfa_secret kept m/"+late, "mfa_secret omitted m/"+destroyed, "mfa_secret returns m/"+deleted)
}

func TestRestoreKeepsTheSecretOfANewerEntity(t *testing.T) {
	b, mt := newIdentityFixture(t)
	b.mustApply(b.putMFAMethod("m"))
	past := b.clone()
	_, amy := b.logIn(mt, "amy")
	b.mustApply(b.addMFASecret(amy.String(), "s"))
	b.mustApply(&entity.PutEntity{Caller: b.as(b.root), Change: identity.EntityChange{ID: amy, Policies: &[]string{"admin"}}})
	b.restore(past, 0)

	if _, got := b.logIn(mt, "amy"); got != amy {
		t.Errorf("got the entity %s, want %s, which has the secret", got, amy)
	}
	b.mustApply(b.verifyMFA(amy.String(), "s", 100))
	b.wantIdentityPolicies(amy)
}

// mfaWorkCases returns the cases of TestEveryCommandHasABound.
func mfaWorkCases() []workCase {
	entity := identity.ID{0xfa, 1}.String()
	return []workCase{
		{loginmfa.KindPutMFAMethod, func(c *largeState) core.Command { return c.putMFAMethod("m") }},
		{loginmfa.KindPutMFAEnforcement, func(c *largeState) core.Command {
			e := mfa.Enforcement{ID: "e", Name: "e", Methods: []string{"m"}, Groups: mfa.SortedSet(numbered("group", mfa.MaxTargets))}
			return &loginmfa.PutMFAEnforcement{Caller: c.as(c.root), Enforcement: e}
		}},
		{loginmfa.KindAddMFASecret, func(c *largeState) core.Command { return c.addMFASecret(c.addMFAEntity(1), "s") }},
		{loginmfa.KindVerifyMFA, func(c *largeState) core.Command { return c.verifyMFA(entity, "s", 100) }},
		{loginmfa.KindUnlockMFASecret, func(c *largeState) core.Command {
			return &loginmfa.UnlockMFASecret{Caller: c.as(c.root), Method: "m", Entity: entity}
		}},
		{loginmfa.KindDestroyMFASecret, func(c *largeState) core.Command {
			return &loginmfa.DestroyMFASecret{Caller: c.as(c.root), Method: "m", Entity: entity}
		}},
		{loginmfa.KindDeleteMFAEnforcement, func(c *largeState) core.Command {
			return &loginmfa.DeleteMFAEnforcement{Caller: c.as(c.root), Name: "e"}
		}},
		{loginmfa.KindDeleteMFAMethod, func(c *largeState) core.Command {
			for _, id := range numbered("entity", maxWorkAllocations/2) {
				loginmfa.Of(c.m).Table.PutSecret(c.addMFASecret(id, "s").Secret)
			}
			return &loginmfa.DeleteMFAMethod{Caller: c.as(c.root), ID: "m"}
		}},
	}
}
