package fsm

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/setting"
)

func TestRewindHasARuleForEveryCommand(t *testing.T) {
	rules := map[core.Kind]int{}
	for _, kinds := range rewindKinds {
		for _, kind := range kinds {
			rules[kind]++
		}
	}
	for kind, fresh := range commandTypes {
		if rules[kind] != 1 {
			t.Errorf("%T has %d rules in rewindKinds, want 1: decide whether it holds after a restore", fresh(), rules[kind])
		}
	}
}

// rightsFixture has the user amy, who gets one policy from each source.
type rightsFixture struct {
	*fixture
	mt  mount.Mount
	amy identity.ID
}

func newRightsFixture(t *testing.T) *rightsFixture {
	b := &rightsFixture{fixture: newCurrentFixture(t)}
	b.mt = b.enableAuthMount("people")
	b.mustApply(b.externalGroup(1, b.mt, "ldap"))
	b.setGroupPolicies(idOf("ldap"), "external")
	_, b.amy = b.logIn(b.mt, "amy", "ldap")
	b.mustApplyAll([]core.Command{
		b.entityPolicies("own"),
		b.group(identity.GroupChange{ID: idOf("team"), Create: true, Policies: &[]string{"team"}, Members: &[]identity.ID{b.amy}}),
		b.group(identity.GroupChange{ID: idOf("all"), Create: true, Policies: &[]string{"all"}, Subgroups: &[]identity.ID{idOf("team")}}),
		&core.PutPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: "p"}},
	})
	b.mustApply(&core.PutRole{Caller: b.as(b.root), Role: role.Role{Name: "r"}})
	b.mustApply(&core.PutSetting{Entry: setting.Entry{Key: "gateway/g", Value: []byte("{}")}})
	b.mustApply(&wrapping.WriteCubbyhole{Caller: b.as(b.root), Path: "c", Value: []byte("v")})
	return b
}

func (b *rightsFixture) entityPolicies(names ...string) core.Command {
	return &entity.PutEntity{b.as(b.root), identity.EntityChange{ID: b.amy, Policies: new(append([]string{}, names...))}}
}

func (b *rightsFixture) group(c identity.GroupChange) core.Command {
	return &entity.PutGroup{b.as(b.root), c}
}

func (b *rightsFixture) members(ids ...identity.ID) core.Command {
	return b.group(identity.GroupChange{ID: idOf("team"), Members: new(append([]identity.ID{}, ids...))})
}

// rights describes what a login of amy gets, and which of the other objects exist.
func (b *rightsFixture) rights() string {
	s := b.m.Identities()
	e, _ := s.EntityByAlias(b.mt.Accessor, "amy")
	_, hasPolicy := b.m.Rules.Policy("p")
	_, hasRole := b.m.Rules.Role("r")
	gateway, _ := b.m.settings.Get("gateway/g")
	return fmt.Sprint(s.Policies(&e), hasPolicy, hasRole, gateway != nil, s.GroupByAlias(b.mt.Accessor, "ldap") != nil,
		wrapping.Of(b.m).table.Of(b.root).Len(), loginmfa.Of(b.m).Enforced())
}

func (b *rightsFixture) enforce(e mfa.Enforcement) core.Command {
	if !loginmfa.Of(b.m).Table.HasMethod("m") {
		b.mustApply(b.putMFAMethod("m"))
	}
	old, _ := loginmfa.Of(b.m).Enforcement("e")
	e.ID, e.Name, e.Methods, e.Version = "e", "e", []string{"m"}, old.Version
	return &loginmfa.PutMFAEnforcement{b.as(b.root), e}
}

func (b *rightsFixture) aliasOfAmy() identity.ID {
	e, _ := b.m.Identities().Entity(b.amy)
	a, _ := e.Aliases.On(b.mt.Accessor)
	return a.ID
}

func TestRewindKeepsRemovalsUnlessTheyAreUndone(t *testing.T) {
	type fx = *rightsFixture
	for name, change := range map[string]func(fx) core.Command{
		"policy":        func(b fx) core.Command { return &core.DeletePolicy{b.as(b.root), "p"} },
		"role":          func(b fx) core.Command { return &core.DeleteRole{b.as(b.root), "r"} },
		"gateway":       func(fx) core.Command { return &core.PutSetting{Entry: setting.Entry{Key: "gateway/g"}} },
		"cubbyhole":     func(b fx) core.Command { return &wrapping.DeleteCubbyhole{b.as(b.root), "c"} },
		"entity policy": func(b fx) core.Command { return b.entityPolicies() },
		"alias":         func(b fx) core.Command { return &entity.DeleteEntityAlias{b.as(b.root), b.aliasOfAmy()} },
		"renamed alias": func(b fx) core.Command {
			return &entity.PutEntityAlias{Change: identity.AliasChange{ID: b.aliasOfAmy(), Entity: b.amy, Mount: b.mt.Accessor, Name: "x"}}
		},
		"merge": func(b fx) core.Command {
			b.mustApply(b.newEntity(7))
			return &entity.MergeEntities{Caller: b.as(b.root), Merge: identity.Merge{To: nthID(7), From: []identity.ID{b.amy}}}
		},
		"member":          func(b fx) core.Command { return b.members() },
		"external member": func(b fx) core.Command { return b.entityLogin(b.mt, "amy") },
		"group":           func(b fx) core.Command { return &entity.DeleteGroup{ID: idOf("team")} },
		"group alias":     func(b fx) core.Command { return &entity.DeleteGroupAlias{b.as(b.root), nthID(1)} },
		"group policy":    func(b fx) core.Command { return b.group(identity.GroupChange{ID: idOf("team"), Policies: &[]string{}}) },
		"subgroup": func(b fx) core.Command {
			return b.group(identity.GroupChange{ID: idOf("all"), Subgroups: &[]identity.ID{}})
		},
		"enforcement": func(b fx) core.Command { return b.enforce(mfa.Enforcement{MountTypes: []string{"userpass"}}) },
	} {
		for _, undo := range [][]string{nil, {"request"}} {
			t.Run(fmt.Sprint(name, undo), func(t *testing.T) {
				b := newRightsFixture(t)
				want, rw := b.rights(), b.markMoment(restore.RewindConfig{Undo: undo})
				b.mustApply(b.forRequest("request", change(b)))
				if b.rights() == want {
					t.Fatal("the command takes nothing away")
				} else if undo == nil {
					want = b.rights()
				}
				if l := b.rewind(rw).Later.Listed; len(l) != 1 || l[0].Undone != (undo != nil) {
					t.Errorf("got the later changes %+v, want one", l)
				}
				if got := b.rights(); got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			})
		}
	}
}

func TestRewindKeepsWhatWasGivenAgain(t *testing.T) {
	for undo, want := range map[string][]string{
		"":        {"all", "external", "own", "team"},
		"again":   {"external", "own"},
		"removal": {"all", "external", "own", "team"},
	} {
		t.Run(undo, func(t *testing.T) {
			b := newRightsFixture(t)
			rw := b.markMoment(restore.RewindConfig{Undo: strings.Fields(undo)})
			b.mustApply(b.forRequest("removal", b.members()))
			b.mustApply(b.forRequest("again", b.members(b.amy)))
			b.mustApply(b.entityPolicies("own", "later"))
			b.mustApply(&core.DeletePolicy{b.as(b.root), "p"})
			b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: "p", Text: "new"}})
			b.mustApply(b.enforce(mfa.Enforcement{MountTypes: []string{"userpass"}}))
			b.mustApply(&loginmfa.DeleteMFAEnforcement{b.as(b.root), "e"})
			b.rewind(rw)
			b.wantIdentityPolicies(b.amy, want...)
			if p, ok := b.m.Rules.Policy("p"); !ok || p.Text != "" || loginmfa.Of(b.m).Enforced() {
				t.Errorf("got the policy %+v and enforcements: %v, want those of the moment", p, loginmfa.Of(b.m).Enforced())
			}
		})
	}
}

func TestRewindKeepsWhatAnEnforcementNeeds(t *testing.T) {
	b := newRightsFixture(t)
	rw := b.markMoment(restore.RewindConfig{})
	b.mustApply(b.externalGroup(2, b.mt, "ops"))
	_, bob := b.logIn(b.mt, "bob", "ops")
	b.mustApply(b.group(identity.GroupChange{
		ID: idOf("admins"), Create: true, Policies: &[]string{"admin"}, Subgroups: &[]identity.ID{idOf("ops"), idOf("team")},
	}))
	b.mustApply(b.enforce(mfa.Enforcement{Groups: []string{idOf("admins").String()}}))
	b.mustApply(b.addMFASecret(b.amy.String(), "s"))
	b.rewind(rw)
	for _, id := range []identity.ID{b.amy, bob} {
		s := b.m.Identities()
		if e, _ := s.Entity(id); !s.InGroup(&e, idOf("admins")) || slices.Contains(s.Policies(&e), "admin") {
			t.Errorf("%s has the policies %q, want it in the enforced group without its policy", id, s.Policies(&e))
		}
	}
	if _, ok := loginmfa.Of(b.m).Secret("m", b.amy.String()); !ok || !loginmfa.Of(b.m).Enforced() {
		t.Error("the secret or the enforcement is gone")
	}
}

func TestRewindKeepsLaterAccountsUnderTheirEnforcement(t *testing.T) {
	b := newRightsFixture(t)
	_, bob := b.logIn(b.mt, "bob")
	b.mustApply(b.enforce(mfa.Enforcement{Groups: []string{idOf("team").String()}}))
	other := b.enableAuthMount("other")
	rw := b.markMoment(restore.RewindConfig{})
	_, cy := b.logIn(b.mt, "cy")
	_, second := b.logIn(other, "amy")
	b.mustApply(&entity.MergeEntities{Caller: b.as(b.root), Merge: identity.Merge{To: b.amy, From: []identity.ID{second}}})
	b.mustApply(b.group(identity.GroupChange{ID: idOf("team"), Members: &[]identity.ID{b.amy, bob, cy}}))
	b.rewind(rw)
	s := b.m.Identities()
	for _, account := range [][2]string{{b.mt.Accessor, "bob"}, {b.mt.Accessor, "cy"}, {other.Accessor, "amy"}} {
		entity, _ := s.EntityByAlias(account[0], account[1])
		enforced := false
		for _, e := range loginmfa.Of(b.m).Enforcements {
			enforced = enforced || e.Selects(loginmfa.loginOf(s, &entity, account[0]))
		}
		if !enforced || len(s.Policies(&entity)) > 0 {
			t.Errorf("%s: got enforced %v with the policies %q, want a passcode and no policy", account, enforced, s.Policies(&entity))
		}
	}
}

func TestRewindKeepsARevivedKeyInItsCustomer(t *testing.T) {
	b := newCustomerFixture(t)
	key := b.createPlainKey(b.root, nil)
	rw := b.markMoment(restore.RewindConfig{Undo: []string{"mistake"}})
	b.mustApply(joinCommand(key, "acme"))
	b.mustApply(b.forRequest("mistake", &core.RevokeToken{b.as(b.root), core.Target{Token: key.Hash}}))
	b.m.Tokens.Forest.Reclaim(100)
	b.rewind(rw)
	if rec, alive := b.m.Lookup(key.Hash, b.at); !alive || rec.Budget == 0 || rec.Meta["customer"] != "acme" {
		t.Errorf("got alive %v, the budget %s and the metadata %v, want a key of acme", alive, rec.Budget, rec.Meta)
	}
}

func TestRewindKeepsARecoveredMount(t *testing.T) {
	b := newCurrentFixture(t)
	mt := b.enableAuthMount("people")
	b.mustApply(b.transaction(mt, put("user/a", "old")))
	h, _ := b.logIn(mt, "a")
	rw := b.markMoment(restore.RewindConfig{})
	b.mustApply(&core.DisableMount{b.as(b.root), mt.Path})
	b.mustApply(&core.Tick{})
	b.mustApply(&recovery.RecoverMount{Enable: core.EnableMount{b.as(b.root), mt}, Entries: []core.StorageRow{{Key: "user/a", Value: []byte("old")}}})
	report := b.rewind(rw)
	b.wantStorage(mt, "user/a=old")
	b.wantAlive(false, h)
	wantLater(t, report, "disable of mount auth/people/ (given again later, and stays): 1 tokens, undone false")
}

func TestRewindRepeatsOnlyTheChangedFields(t *testing.T) {
	for name, c := range map[string]struct{ moment, undone, kept, want, note string }{
		"other field":   {`{"hash":"a"}`, `{"hash":"x"}`, `{"hash":"x","ttl":1}`, `{"hash":"a","ttl":1}`, ""},
		"added field":   {`{"hash":"a"}`, `{"hash":"a","ttl":9}`, `{"hash":"b","ttl":9}`, `{"hash":"b"}`, ""},
		"removed field": {`{"a":1,"b":1}`, `{"b":1}`, `{}`, `{"a":1}`, ""},
		"nested list": {
			`{"o":{"policies":["rd"]}}`, `{"o":{"policies":["adm","rd"]}}`, `{"o":{"policies":["adm","ci","rd"]}}`,
			`{"o":{"policies":["ci","rd"]}}`, "",
		},
		"last address": {`{"cidrs":["a"]}`, `{"cidrs":["a","x"]}`, `{"cidrs":["x"],"n":1}`, `{"cidrs":["a"],"n":1}`, ""},
		"same field":   {`{"hash":"a"}`, `{"hash":"x"}`, `{"hash":"b"}`, `{"hash":"b"}`, " (replaces the undone hash)"},
		"opaque":       {"a", "x", "b", "b", " (replaces the undone entry)"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newCurrentFixture(t)
			mt := b.enableAuthMount("people")
			b.mustApply(b.transaction(mt, put("u", c.moment)))
			rw := b.markMoment(restore.RewindConfig{Before: "intruder"})
			b.mustApply(b.forRequest("intruder", b.transaction(mt, put("u", c.undone))))
			b.mustApply(b.transaction(mt, put("u", c.kept)))
			report := b.rewind(rw)
			b.wantStorage(mt, "u="+c.want)
			wantLater(t, report, "change of auth/people/u: 0 tokens, undone true",
				"change of auth/people/u"+c.note+": 0 tokens, undone false")
		})
	}
}

func TestRewindKeepsTheIndexesOfAppRole(t *testing.T) {
	b := newCurrentFixture(t)
	mt := mount.Mount{Path: "auth/approle/", Type: "approle", Accessor: "a", UUID: "a"}
	b.mustApply(&core.EnableMount{b.as(b.root), mt})
	index := func(id string) string { return fmt.Sprintf("role_id/%x", sha256.Sum256([]byte(id))) }
	remove := func(key string) core.Write { return core.Write{Kind: core.WriteDelete, Key: key} }
	setID := func(from, to string) *core.Transact {
		return b.transaction(mt, remove(index(from)), put(index(to), "w"), put("role/w", `{"role_id":"`+to+`"}`))
	}
	b.mustApply(setID("", "first"))
	start := b.clone()
	b.mustApply(b.transaction(mt, put("accessor/w/a", "1"), put("secret_id/w/1", `{"accessor":"a"}`), put("secret_id/w/expired", "{}")))

	rw := b.markMoment(restore.RewindConfig{Undo: []string{"intruder"}})
	b.mustApply(b.transaction(mt, remove("secret_id/w/expired"), put("accessor/w/b", "2"), put("secret_id/w/2", "{}")))
	b.restore(start, 10)
	rw.Continue(b.m)
	b.mustApply(b.transaction(mt, remove("secret_id/w/1"))) // this timeline lacks it
	b.mustApply(b.forRequest("intruder", setID("first", "stolen")))
	b.mustApply(setID("stolen", "second"))
	b.rewind(rw)
	b.wantStorage(mt, `role/w={"role_id":"second"}`, index("second")+"=w")
}

func TestRewindKeepsDeletedAndRecreatedRolesOfEngines(t *testing.T) {
	b := newCurrentFixture(t)
	mt := mount.Mount{Path: "pki/", Type: "pki", Accessor: "a", UUID: "a"}
	b.mustApply(&core.EnableMount{b.as(b.root), mt})
	b.mustApply(b.transaction(mt, put("role/a", "old"), put("role/b", "old"), put("role/c", "old")))
	rw := b.markMoment(restore.RewindConfig{})
	b.mustApply(b.transaction(mt, core.Write{Kind: core.WriteDelete, Key: "role/a"}))
	b.mustApply(b.transaction(mt, core.Write{Kind: core.WriteDelete, Key: "role/b"}))
	b.mustApply(b.transaction(mt, put("role/b", "new")))
	b.mustApply(b.transaction(mt, put("role/c", "new")))
	b.rewind(rw)
	b.wantStorage(mt, "role/b=new", "role/c=old")
}
