package fsm

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/customer"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/setting"
)

// A mistake takes something away, and a later request asks for the same, which changes nothing then.
func TestRewindKeepsARepeatOfAnUndoneRemoval(t *testing.T) {
	type fx = *rightsFixture
	rename := func(b fx) *entity.PutEntityAlias {
		return &entity.PutEntityAlias{Change: identity.AliasChange{ID: b.aliasOfAmy(), Entity: b.amy, Mount: b.mt.Accessor, Name: "x"}}
	}
	renameGroup := func(b fx) *entity.PutGroupAlias {
		return &entity.PutGroupAlias{Change: identity.GroupAliasChange{
			ID: nthID(1), Group: idOf("ldap"), Mount: b.mt.Accessor, Name: "x", Key: idOf("new key"),
		}}
	}
	for name, c := range map[string]struct{ mistake, repeat func(fx) core.Command }{
		"policy":          {mistake: func(fx) core.Command { return &core.DeletePolicy{Name: "p"} }},
		"role":            {mistake: func(fx) core.Command { return &core.DeleteRole{Name: "r"} }},
		"gateway":         {mistake: func(fx) core.Command { return &core.PutSetting{Entry: setting.Entry{Key: "gateway/g"}} }},
		"mount":           {mistake: func(b fx) core.Command { return &core.DisableMount{Path: b.mt.Path} }},
		"entity policy":   {mistake: func(b fx) core.Command { return b.entityPolicies() }},
		"member":          {mistake: func(b fx) core.Command { return b.members() }},
		"external member": {mistake: func(b fx) core.Command { return b.entityLogin(b.mt, "amy") }},
		"group alias":     {mistake: func(fx) core.Command { return &entity.DeleteGroupAlias{ID: nthID(1)} }},
		"group policy": {mistake: func(b fx) core.Command {
			return b.group(identity.GroupChange{ID: idOf("team"), Policies: &[]string{}})
		}},
		"subgroup": {mistake: func(b fx) core.Command {
			return b.group(identity.GroupChange{ID: idOf("all"), Subgroups: &[]identity.ID{}})
		}},
		"enforcement": {mistake: func(b fx) core.Command { return b.enforce(mfa.Enforcement{MountTypes: []string{"userpass"}}) }},
		"renamed alias": {
			func(b fx) core.Command { return rename(b) }, func(b fx) core.Command { c := rename(b); c.Repeats = true; return c },
		},
		"renamed and deleted alias": {
			func(b fx) core.Command { return rename(b) }, func(b fx) core.Command { return &entity.DeleteEntityAlias{ID: b.aliasOfAmy()} },
		},
		"renamed group alias": {
			func(b fx) core.Command { return renameGroup(b) },
			func(b fx) core.Command { c := renameGroup(b); c.Repeats = true; return c },
		},
		"entity by name": {
			func(b fx) core.Command { return &entity.DeleteEntities{IDs: []identity.ID{b.amy}} },
			func(fx) core.Command { return &entity.DeleteEntities{Name: "amy"} },
		},
		"group by name": {
			func(fx) core.Command { return &entity.DeleteGroup{ID: idOf("team")} }, func(fx) core.Command { return &entity.DeleteGroup{Name: "team"} },
		},
	} {
		if c.repeat == nil {
			c.repeat = c.mistake
		}
		for _, undo := range [][]string{{"mistake"}, {"mistake", "repeat"}} {
			t.Run(name+" without "+undo[len(undo)-1], func(t *testing.T) {
				b := newRightsFixture(t)
				b.mustApply(&entity.PutEntity{Change: identity.EntityChange{ID: b.amy, Name: new("amy")}})
				b.mustApply(b.group(identity.GroupChange{ID: idOf("team"), Name: new("team")}))
				want, rw := b.rights(), b.markMoment(restore.RewindConfig{Undo: undo})
				b.mustApply(b.forRequest("mistake", c.mistake(b)))
				b.mustApply(b.forRequest("repeat", c.repeat(b)))
				if len(undo) == 1 {
					want = b.rights()
				}
				if l := b.rewind(rw).Later.Listed; len(l) != 2 {
					t.Errorf("got the later changes %+v, want two", l)
				}
				if got := b.rights(); got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			})
		}
	}
}

func TestRewindListsNoRepeatOfARemovalThatHolds(t *testing.T) {
	b := newRightsFixture(t)
	rw := b.markMoment(restore.RewindConfig{})
	for range 3 {
		b.mustApply(b.members())
		b.logIn(b.mt, "amy")
		b.mustApply(b.enforce(mfa.Enforcement{MountTypes: []string{"userpass"}}))
	}
	if l := b.rewind(rw).Later; l.Kept != 3 {
		t.Errorf("got %+v, want three changes", l)
	}
}

func TestRewindKeepsAnEntityDisabled(t *testing.T) {
	for name, changes := range map[string]func(*rightsFixture){
		"an undone request enables it": func(b *rightsFixture) {
			b.setDisabled(b.amy, true)
			b.mustApply(b.forRequest("mistake", &entity.PutEntity{Change: identity.EntityChange{ID: b.amy, Disabled: new(false)}}))
		},
		"by the name that it had": func(b *rightsFixture) {
			e, _ := b.m.Identities().Entity(b.amy)
			b.mustApply(b.forRequest("mistake", &entity.DeleteEntities{IDs: []identity.ID{b.amy}}))
			b.mustApply(&entity.PutEntity{Change: identity.EntityChange{ID: nthID(7), Create: true, Name: &e.Name, Disabled: new(true)}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newRightsFixture(t)
			rw := b.markMoment(restore.RewindConfig{Undo: []string{"mistake"}})
			changes(b)
			b.rewind(rw)
			if e, _ := b.m.Identities().Entity(b.amy); !e.Disabled {
				t.Error("the entity is enabled")
			}
		})
	}
}

func TestRewindKeepsDeletionsByNameOfAnotherTimeline(t *testing.T) {
	b := newCurrentFixture(t)
	start := b.clone()
	first := b.enableAuthMount("people")
	b.enableAuthMount("gone")
	b.mountKV()
	b.mustApplyAll([]core.Command{
		b.transaction(first, put("crl/a", "1"), put("user/amy", "1"), put("user/bob", "1")), b.writeSecret("leaked"),
		&entity.PutEntity{Change: identity.EntityChange{ID: nthID(1), Create: true, Name: new("amy")}},
		&entity.PutGroup{Change: identity.GroupChange{ID: nthID(2), Create: true, Name: new("team")}},
		&notice.PutNotice{Notice: notice.Notice{Name: "n", Before: time.Hour}},
	})
	rw := b.markMoment(restore.RewindConfig{})
	b.restore(start, 10)
	rw.Continue(b.m)
	second, secrets := b.enableAuthMount("people"), mount.Mount{Path: "secret/", Type: core.SecretsMountType, UUID: "new", Accessor: "new"}
	b.enableAuthMount("gone")
	b.mustApply(&core.EnableMount{Mount: secrets})
	b.mustApply(b.transaction(second, core.Write{Kind: core.WriteDelete, Key: "user/amy"}, core.Write{Kind: core.WriteDelete, Key: "crl/a"}))
	b.mustApply(&kvstore.ChangeSecretVersions{b.as(b.root), kvstore.SecretPath{Mount: "secret/", UUID: "new", Name: "leaked"}, kv.Destroy, []uint64{1}})
	b.mustApplyAll([]core.Command{
		&entity.DeleteEntities{Name: "amy"}, &entity.DeleteGroup{Name: "team"}, &notice.DeleteNotice{Name: "n"},
		&core.DisableMount{Path: "auth/gone/"}, &core.DisableMount{Path: "secret/"},
	})
	wantLater(t, b.rewind(rw),
		"deletion of auth/people/user/amy: 0 tokens, undone false",
		"destruction of secret/leaked, versions [1]: 0 tokens, undone false",
		"deletion of entity amy: 0 tokens, undone false", "deletion of group team: 0 tokens, undone false",
		"deletion of notice n: 0 tokens, undone false", "disable of mount auth/gone/: 0 tokens, undone false",
		"revocation of prefix secret: 0 tokens, undone false")
	b.wantStorage(first, "crl/a=1", "user/bob=1")
	_, hasEntity := b.m.Identities().Entity(nthID(1))
	if _, hasNotice := notice.Of(b.m).Get("n"); hasEntity || hasNotice || b.m.Identities().Group(nthID(2)) != nil {
		t.Error("the entity, the group or the notice has returned")
	}
}

func TestRewindKeepsTheFieldsThatARequestRepeats(t *testing.T) {
	for name, c := range map[string]struct{ moment, undone, sets, kept, want string }{
		"field":         {`{"a":1,"b":1}`, `{"a":2,"b":2}`, "a", "", `{"a":2,"b":1}`},
		"stored name":   {`{"hash":"a","unbound":true}`, `{"hash":"x"}`, "bind_secret_id", "", `{"hash":"a"}`},
		"password":      {`{"hash":"a"}`, `{"hash":"x"}`, "password_hash", "", `{"hash":"x"}`},
		"nested field":  {`{"o":{"a":1,"b":1}}`, `{"o":{"a":2,"b":2}}`, "b", "", `{"o":{"a":1,"b":2}}`},
		"object":        {`{"o":{"a":1}}`, `{"o":{"b":2}}`, "o", "", `{"o":{"b":2}}`},
		"wider object":  {`{"o":{"a":1}}`, `{"o":{"b":2}}`, "o", `{"o":{"b":2,"c":3}}`, `{"o":{"a":1,"b":2,"c":3}}`},
		"addresses":     {`{}`, `{"cidrs":["a"]}`, "cidrs", "", `{"cidrs":["a"]}`},
		"other address": {`{"cidrs":["a"]}`, `{"cidrs":["a","x"]}`, "cidrs", `{"cidrs":["x"]}`, `{"cidrs":["x"]}`},
		"lost policy":   {`{"token_policies":["a","b"]}`, `{"token_policies":["a","x"]}`, "policies", "", `{"token_policies":["a"]}`},
		"given policy":  {`{}`, `{"token_policies":["x"]}`, "token_policies", "", `{}`},
		"added policy":  {`{"policies":["a","b"]}`, `{"policies":["a"]}`, "policies", `{"policies":["a","c"]}`, `{"policies":["a","c"]}`},
		"opaque":        {"a", "x", "crl", "", "x"},
		"same bytes":    {`{"z":1,"a":1}`, `{"z":1,"a":2}`, "a", "", `{"z":1,"a":2}`},
	} {
		t.Run(name, func(t *testing.T) {
			b := newCurrentFixture(t)
			mt := b.enableAuthMount("people")
			b.mustApply(b.transaction(mt, put("u", c.moment)))
			rw := b.markMoment(restore.RewindConfig{Before: "mistake"})
			b.mustApply(b.forRequest("mistake", b.transaction(mt, put("u", c.undone))))
			repeat := b.transaction(mt, put("u", cmp.Or(c.kept, c.undone)))
			repeat.Sets = []string{c.sets}
			b.mustApply(repeat)
			b.rewind(rw)
			b.wantStorage(mt, "u="+c.want)
		})
	}
}

func TestRewindIndexesARepeatedRoleID(t *testing.T) {
	b := newCurrentFixture(t)
	mt := mount.Mount{Path: "auth/approle/", Type: "approle", Accessor: "a", UUID: "a"}
	b.mustApply(&core.EnableMount{Mount: mt})
	index := func(id string) string { return fmt.Sprintf("role_id/%x", sha256.Sum256([]byte(id))) }
	b.mustApply(b.transaction(mt, put(index("old"), "w"), put("role/w", `{"role_id":"old"}`)))
	rw := b.markMoment(restore.RewindConfig{Before: "mistake"})
	write := b.transaction(mt, put("role/w", `{"role_id":"new"}`))
	write.Sets = []string{"role_id"}
	b.mustApply(b.forRequest("mistake", write))
	b.mustApply(write)
	wantLater(t, b.rewind(rw), "change of auth/approle/role/w: 0 tokens, undone true",
		"change of auth/approle/role/w (repeats the undone role_id): 0 tokens, undone false")
	b.wantStorage(mt, `role/w={"role_id":"new"}`, index("new")+"=w")
}

func TestRewindKeepsTheDeletionOfACustomer(t *testing.T) {
	b := newCustomerFixture(t)
	gone, stays := b.createKey("gone"), b.createKey("stays")
	rw := b.markMoment(restore.RewindConfig{Before: "mistake"})
	b.mustApply(b.forRequest("mistake", b.revokeByFilter(`role == "keys"`)))
	b.mustApply(&core.Tick{})
	b.mustApply(&customer.DeleteCustomer{ID: budget.CustomerID("gone"), Name: "gone"})
	b.rewind(rw)
	b.wantAlive(false, gone)
	b.wantAlive(true, stays)
	if _, exists := b.m.TokenBudgets().Account(budget.CustomerID("gone"), b.at); exists {
		t.Error("the customer has returned")
	}
}

// enforceWith returns the write of the enforcement "e" with the given methods.
func (b *fixture) enforceWith(methods ...string) core.Command {
	old, _ := loginmfa.Of(b.m).Enforcement("e")
	return &loginmfa.PutMFAEnforcement{Enforcement: mfa.Enforcement{
		ID: "e", Name: "e", Methods: methods, MountTypes: []string{"userpass"}, Version: old.Version,
	}}
}

// methods lists the MFA methods, with "+self" for self-enrollment and "+secret" for any secret.
func (b *fixture) methods() (all []string) {
	for _, m := range loginmfa.Of(b.m).Methods() {
		text := m.ID
		if m.SelfEnrollment {
			text += "+self"
		}
		loginmfa.Of(b.m).SecretsAfter(m.ID, "", func(mfa.Secret) bool { text += "+secret"; return false })
		all = append(all, text)
	}
	return all
}

func TestRewindKeepsTheDeletionOfAnMFAMethod(t *testing.T) {
	deleteBoth := func(b *fixture) {
		b.mustApply(&loginmfa.DeleteMFAEnforcement{Name: "e"})
		b.mustApply(&loginmfa.DeleteMFAMethod{ID: "m"})
	}
	for name, c := range map[string]struct {
		enforced              []string
		changes               func(*fixture)
		methods, wantEnforced []string
	}{
		"without an enforcement": {nil, deleteBoth, []string{"n+self"}, nil},
		"the only method":        {[]string{"m"}, deleteBoth, []string{"m", "n+self"}, []string{"m"}},
		"one of two methods":     {[]string{"m", "n"}, deleteBoth, []string{"n"}, []string{"n"}},
		"replaced before": {[]string{"m"}, func(b *fixture) {
			b.mustApply(b.enforceWith("n"))
			b.mustApply(&loginmfa.DeleteMFAMethod{ID: "m"})
		}, []string{"n+self"}, []string{"n"}},
		"replaced afterwards": {[]string{"m"}, func(b *fixture) {
			deleteBoth(b)
			b.mustApply(b.enforceWith("n"))
		}, []string{"n+self"}, []string{"n"}},
		"undone": {[]string{"m"}, func(b *fixture) {
			b.mustApply(&loginmfa.DeleteMFAEnforcement{Name: "e"})
			b.mustApply(b.forRequest("mistake", &loginmfa.DeleteMFAMethod{ID: "m"}))
		}, []string{"m+self+secret", "n+self"}, []string{"m"}},
		"dropped again": {[]string{"m", "n"}, func(b *fixture) {
			b.mustApply(b.forRequest("mistake", b.enforceWith("m")))
			b.mustApply(b.enforceWith("m"))
		}, []string{"m+self+secret", "n+self"}, []string{"m"}},
		"self-enrollment ended again": {nil, func(b *fixture) {
			end := b.putMFAMethod("n")
			end.Method.Version = 1
			b.mustApply(b.forRequest("mistake", end))
			end.Method.Version = 2
			b.mustApply(end)
		}, []string{"m+self+secret", "n"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			b := newCurrentFixture(t)
			for _, id := range []string{"m", "n"} {
				put := b.putMFAMethod(id)
				put.Method.SelfEnrollment = true
				b.mustApply(put)
			}
			b.mustApply(b.addMFASecret(b.addMFAEntity(1), "s"))
			if c.enforced != nil {
				b.mustApply(b.enforceWith(c.enforced...))
			}
			rw := b.markMoment(restore.RewindConfig{Before: "mistake"})
			b.mustApply(b.forRequest("mistake", &core.DeletePolicy{Name: "missing"}))
			c.changes(b)
			b.rewind(rw)
			if e, _ := loginmfa.Of(b.m).Enforcement("e"); !slices.Equal(b.methods(), c.methods) || !slices.Equal(e.Methods, c.wantEnforced) {
				t.Errorf("got the methods %q, of which %q are enforced; want %q and %q", b.methods(), e.Methods, c.methods, c.wantEnforced)
			}
		})
	}
}

func TestRewindGivesAReturningEntityItsLastSecret(t *testing.T) {
	b := newRightsFixture(t)
	b.mustApply(b.putMFAMethod("m"))
	b.mustApply(b.addMFASecret(b.amy.String(), "stolen"))
	rw := b.markMoment(restore.RewindConfig{Undo: []string{"mistake"}})
	b.mustApply(&loginmfa.DestroyMFASecret{Method: "m", Entity: b.amy.String()})
	b.mustApply(b.addMFASecret(b.amy.String(), "new"))
	b.mustApply(b.forRequest("mistake", &entity.DeleteEntities{IDs: []identity.ID{b.amy}}))
	b.rewind(rw)
	if s, _ := loginmfa.Of(b.m).Secret("m", b.amy.String()); s.ID != "new" {
		t.Errorf("got the secret %q, want the new one", s.ID)
	}
}

func TestRewindDoesNotReportAnEnforcementThatHoldsAsUndone(t *testing.T) {
	b := newRightsFixture(t)
	team := []string{idOf("team").String()}
	_, bob := b.logIn(b.mt, "bob")
	b.mustApply(b.enforce(mfa.Enforcement{Groups: team}))
	rw := b.markMoment(restore.RewindConfig{})
	b.mustApply(b.enforce(mfa.Enforcement{Groups: team, MountTypes: []string{"github", "ldap"}}))
	b.mustApply(b.members(b.amy, bob))
	for _, c := range b.rewind(rw).Effects.Changes {
		if c.Kind == loginmfa.changeOfEnforcement && c.Effect != core.RestoreKeeps {
			t.Errorf("got %+v, want the enforcement kept", c)
		}
	}
}
