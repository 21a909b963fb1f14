package loginmfa_test

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mfa"
)

func TestRewindKeepsWhatAnEnforcementNeeds(t *testing.T) {
	b := fsmtest.NewRightsFixture(t)
	rw := b.MarkMoment(restore.RewindConfig{})
	b.MustApply(b.ExternalGroup(2, b.Mount, "ops"))
	_, bob := b.LogIn(b.Mount, "bob", "ops")
	b.MustApply(b.Group(identity.GroupChange{
		ID: fsmtest.IDOf("admins"), Create: true, Policies: &[]string{"admin"}, Subgroups: &[]identity.ID{fsmtest.IDOf("ops"), fsmtest.IDOf("team")},
	}))
	b.MustApply(b.Enforce(mfa.Enforcement{Groups: []string{fsmtest.IDOf("admins").String()}}))
	b.MustApply(b.AddMFASecret(b.Amy.String(), "s"))
	b.Rewind(rw)
	for _, id := range []identity.ID{b.Amy, bob} {
		s := b.M.Identities()
		if e, _ := s.Entity(id); !s.InGroup(&e, fsmtest.IDOf("admins")) || slices.Contains(s.Policies(&e), "admin") {
			t.Errorf("%s has the policies %q, want it in the enforced group without its policy", id, s.Policies(&e))
		}
	}
	if _, ok := loginmfa.Of(b.M).Secret("m", b.Amy.String()); !ok || !loginmfa.Of(b.M).Enforced() {
		t.Error("the secret or the enforcement is gone")
	}
}

func TestRewindKeepsLaterAccountsUnderTheirEnforcement(t *testing.T) {
	b := fsmtest.NewRightsFixture(t)
	_, bob := b.LogIn(b.Mount, "bob")
	b.MustApply(b.Enforce(mfa.Enforcement{Groups: []string{fsmtest.IDOf("team").String()}}))
	other := b.EnableAuthMount("other")
	rw := b.MarkMoment(restore.RewindConfig{})
	_, cy := b.LogIn(b.Mount, "cy")
	_, second := b.LogIn(other, "amy")
	b.MustApply(&entity.MergeEntities{Caller: b.As(b.Root), Merge: identity.Merge{To: b.Amy, From: []identity.ID{second}}})
	b.MustApply(b.Group(identity.GroupChange{ID: fsmtest.IDOf("team"), Members: &[]identity.ID{b.Amy, bob, cy}}))
	b.Rewind(rw)
	s := b.M.Identities()
	for _, account := range [][2]string{{b.Mount.Accessor, "bob"}, {b.Mount.Accessor, "cy"}, {other.Accessor, "amy"}} {
		entity, _ := s.EntityByAlias(account[0], account[1])
		enforced := false
		for _, e := range loginmfa.Of(b.M).Enforcements {
			enforced = enforced || e.Selects(loginmfa.LoginOf(s, &entity, account[0]))
		}
		if !enforced || len(s.Policies(&entity)) > 0 {
			t.Errorf("%s: got enforced %v with the policies %q, want a passcode and no policy", account, enforced, s.Policies(&entity))
		}
	}
}

// enforceWith returns the write of the enforcement "e" with the given methods.
func enforceWith(b *fsmtest.Fixture, methods ...string) core.Command {
	old, _ := loginmfa.Of(b.M).Enforcement("e")
	return &loginmfa.PutMFAEnforcement{Enforcement: mfa.Enforcement{
		ID: "e", Name: "e", Methods: methods, MountTypes: []string{"userpass"}, Version: old.Version,
	}}
}

// methods lists the MFA methods, with "+self" for self-enrollment and "+secret" for any secret.
func methods(b *fsmtest.Fixture) (all []string) {
	for _, m := range loginmfa.Of(b.M).Methods() {
		text := m.ID
		if m.SelfEnrollment {
			text += "+self"
		}
		loginmfa.Of(b.M).SecretsAfter(m.ID, "", func(mfa.Secret) bool { text += "+secret"; return false })
		all = append(all, text)
	}
	return all
}

func TestRewindKeepsTheDeletionOfAnMFAMethod(t *testing.T) {
	deleteBoth := func(b *fsmtest.Fixture) {
		b.MustApply(&loginmfa.DeleteMFAEnforcement{Name: "e"})
		b.MustApply(&loginmfa.DeleteMFAMethod{ID: "m"})
	}
	for name, c := range map[string]struct {
		enforced              []string
		changes               func(*fsmtest.Fixture)
		methods, wantEnforced []string
	}{
		"without an enforcement": {nil, deleteBoth, []string{"n+self"}, nil},
		"the only method":        {[]string{"m"}, deleteBoth, []string{"m", "n+self"}, []string{"m"}},
		"one of two methods":     {[]string{"m", "n"}, deleteBoth, []string{"n"}, []string{"n"}},
		"replaced before": {[]string{"m"}, func(b *fsmtest.Fixture) {
			b.MustApply(enforceWith(b, "n"))
			b.MustApply(&loginmfa.DeleteMFAMethod{ID: "m"})
		}, []string{"n+self"}, []string{"n"}},
		"replaced afterwards": {[]string{"m"}, func(b *fsmtest.Fixture) {
			deleteBoth(b)
			b.MustApply(enforceWith(b, "n"))
		}, []string{"n+self"}, []string{"n"}},
		"undone": {[]string{"m"}, func(b *fsmtest.Fixture) {
			b.MustApply(&loginmfa.DeleteMFAEnforcement{Name: "e"})
			b.MustApply(b.ForRequest("mistake", &loginmfa.DeleteMFAMethod{ID: "m"}))
		}, []string{"m+self+secret", "n+self"}, []string{"m"}},
		"dropped again": {[]string{"m", "n"}, func(b *fsmtest.Fixture) {
			b.MustApply(b.ForRequest("mistake", enforceWith(b, "m")))
			b.MustApply(enforceWith(b, "m"))
		}, []string{"m+self+secret", "n+self"}, []string{"m"}},
		"self-enrollment ended again": {nil, func(b *fsmtest.Fixture) {
			end := b.PutMFAMethod("n")
			end.Method.Version = 1
			b.MustApply(b.ForRequest("mistake", end))
			end.Method.Version = 2
			b.MustApply(end)
		}, []string{"m+self+secret", "n"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			for _, id := range []string{"m", "n"} {
				put := b.PutMFAMethod(id)
				put.Method.SelfEnrollment = true
				b.MustApply(put)
			}
			b.MustApply(b.AddMFASecret(b.AddMFAEntity(1), "s"))
			if c.enforced != nil {
				b.MustApply(enforceWith(b, c.enforced...))
			}
			rw := b.MarkMoment(restore.RewindConfig{Before: "mistake"})
			b.MustApply(b.ForRequest("mistake", &core.DeletePolicy{Name: "missing"}))
			c.changes(b)
			b.Rewind(rw)
			if e, _ := loginmfa.Of(b.M).Enforcement("e"); !slices.Equal(methods(b), c.methods) || !slices.Equal(e.Methods, c.wantEnforced) {
				t.Errorf("got the methods %q, of which %q are enforced; want %q and %q", methods(b), e.Methods, c.methods, c.wantEnforced)
			}
		})
	}
}

func TestRewindGivesAReturningEntityItsLastSecret(t *testing.T) {
	b := fsmtest.NewRightsFixture(t)
	b.MustApply(b.PutMFAMethod("m"))
	b.MustApply(b.AddMFASecret(b.Amy.String(), "stolen"))
	rw := b.MarkMoment(restore.RewindConfig{Undo: []string{"mistake"}})
	b.MustApply(&loginmfa.DestroyMFASecret{Method: "m", Entity: b.Amy.String()})
	b.MustApply(b.AddMFASecret(b.Amy.String(), "new"))
	b.MustApply(b.ForRequest("mistake", &entity.DeleteEntities{IDs: []identity.ID{b.Amy}}))
	b.Rewind(rw)
	if s, _ := loginmfa.Of(b.M).Secret("m", b.Amy.String()); s.ID != "new" {
		t.Errorf("got the secret %q, want the new one", s.ID)
	}
}

func TestRewindDoesNotReportAnEnforcementThatHoldsAsUndone(t *testing.T) {
	b := fsmtest.NewRightsFixture(t)
	team := []string{fsmtest.IDOf("team").String()}
	_, bob := b.LogIn(b.Mount, "bob")
	b.MustApply(b.Enforce(mfa.Enforcement{Groups: team}))
	rw := b.MarkMoment(restore.RewindConfig{})
	b.MustApply(b.Enforce(mfa.Enforcement{Groups: team, MountTypes: []string{"github", "ldap"}}))
	b.MustApply(b.Members(b.Amy, bob))
	for _, c := range b.Rewind(rw).Effects.Changes {
		if c.Kind == loginmfa.ChangeOfEnforcement && c.Effect != core.RestoreKeeps {
			t.Errorf("got %+v, want the enforcement kept", c)
		}
	}
}
