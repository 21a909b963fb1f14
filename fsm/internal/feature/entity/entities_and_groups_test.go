package entity_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// earlierLogin returns the token of a login as releases without identities make it.
func earlierLogin(b *fsmtest.Fixture, mt mount.Mount, user string) token.Hash {
	b.Helper()
	c := b.Login(mt, user)
	c.Login.Token.Login.Entity = fsmtest.DerivedID(user).String()
	return b.MustApply(c).Token.Hash
}

func TestIdentitiesNeedTheirVersion(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.IdentityVersion - 1})
	mt := b.EnableAuthMount("up")
	b.WantRefused(core.Invalid, "finish the upgrade", b.NewEntity(1))
	b.WantRefused(core.Invalid, "finish the upgrade", b.EntityLogin(mt, "bob"))
	if child := fsmtest.MustLookup(b, b.CreateToken(earlierLogin(b, mt, "bob"), nil)); !child.Login.IsZero() {
		t.Errorf("got a child with %+v, want none, as the previous release makes it", child.Login)
	}
}

func TestSimultaneousFirstLoginsMakeOneEntity(t *testing.T) {
	b, mt := fsmtest.NewIdentityFixture(t)
	first, second := b.EntityLogin(mt, "bob"), b.EntityLogin(mt, "bob")
	b.MustApply(first)
	b.WantStale(second)
	b.WantAlive(false, second.Transact.Login.Token.Hash)
	b.At = b.At.Add(time.Minute)
	_, id := b.LogIn(mt, "bob")
	e, _ := b.M.Identities().Entity(id)
	if id != first.Claim.Entity || b.M.Identities().Len() != 1 || e.LastLogin != b.At || !e.Implicit {
		t.Errorf("got %d entities and %+v, want the implicit one of the first login, last seen now", b.M.Identities().Len(), e)
	}
}

func TestRefusedLoginMakesNoEntity(t *testing.T) {
	b, mt := fsmtest.NewIdentityFixture(t)
	c := b.EntityLogin(mt, "bob")
	c.Transact.Login.Token.TTL = 0
	if r := b.Apply(c); r.Code != core.Invalid || b.M.Identities().Len() != 0 {
		t.Errorf("got %+v and %d entities, want a refusal and none", r, b.M.Identities().Len())
	}
}

func TestDisabledEntityRefusesItsTree(t *testing.T) {
	b, mt := fsmtest.NewIdentityFixture(t)
	login, id := b.LogIn(mt, "bob")
	child := b.CreateToken(login, nil)
	orphan := b.CreateToken(child, func(r *token.Record) { r.Parent = token.Hash{} })
	b.MustApply(b.NewEntity(1))
	other := b.CreateToken(child, func(r *token.Record) { r.Role, r.Login.Entity = "r", fsmtest.NthID(1).String() })
	belowOther := b.CreateToken(other, nil)
	again := b.EntityLogin(mt, "bob")
	again.Transact.Writes = []core.Write{fsmtest.Put("secret", "used")}

	b.SetDisabled(id, true)
	b.SnapshotAndRestore()
	b.WantStanding(identity.Disabled, login, child, orphan, other, belowOther)
	b.WantRefused(core.Forbidden, "permission denied", again)
	b.WantStorage(mt)

	b.SetDisabled(id, false)
	b.WantStanding(identity.Active, login, child, other, belowOther)
	b.MustApply(&entity.DeleteEntities{Caller: b.As(b.Root), IDs: []identity.ID{id}})
	b.WantStanding(identity.Deleted, login, child, other, belowOther)
}

func TestChildCannotChooseItsEntity(t *testing.T) {
	b, mt := fsmtest.NewIdentityFixture(t)
	login, _ := b.LogIn(mt, "bob")
	b.MustApply(b.NewEntity(1))
	if r := b.Apply(b.CreateCommand(login, func(r *token.Record) { r.Login.Entity = fsmtest.NthID(1).String() })); r.Code != core.Invalid {
		t.Errorf("another entity without a role: got %+v, want a refusal", r)
	}
	b.SetDisabled(fsmtest.NthID(1), true)
	b.WantRefused(core.Forbidden, "permission denied", b.CreateCommand(login, func(r *token.Record) { r.Role, r.Login.Entity = "r", fsmtest.NthID(1).String() }))
}

func TestIdentityChangesMakeOnlyTheirTokensStale(t *testing.T) {
	top := fsmtest.IDOf("top")
	for name, tc := range map[string]struct {
		change func(b *fsmtest.Fixture, mt mount.Mount, bob identity.ID)
		stale  bool
	}{
		"policies of the entity": {func(b *fsmtest.Fixture, _ mount.Mount, bob identity.ID) {
			b.MustApply(&entity.PutEntity{Caller: b.As(b.Root), Change: identity.EntityChange{ID: bob, Policies: &[]string{}}})
		}, true},
		"policies of an inherited group": {func(b *fsmtest.Fixture, _ mount.Mount, _ identity.ID) { b.SetGroupPolicies(top) }, true},
		"text of a group's policy": {func(b *fsmtest.Fixture, _ mount.Mount, _ identity.ID) {
			b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: "p"}})
		}, true},
		"deleted inherited group": {func(b *fsmtest.Fixture, _ mount.Mount, _ identity.ID) {
			b.MustApply(&entity.DeleteGroup{Caller: b.As(b.Root), ID: top})
		}, true},
		"deleted group alias": {func(b *fsmtest.Fixture, _ mount.Mount, _ identity.ID) {
			b.MustApply(&entity.DeleteGroupAlias{Caller: b.As(b.Root), ID: fsmtest.NthID(1)})
		}, true},
		"login with other groups":    {func(b *fsmtest.Fixture, mt mount.Mount, _ identity.ID) { b.LogIn(mt, "bob") }, true},
		"login with the same groups": {func(b *fsmtest.Fixture, mt mount.Mount, _ identity.ID) { b.LogIn(mt, "bob", "ops") }, false},
		"login with metadata that no policy reads": {func(b *fsmtest.Fixture, mt mount.Mount, _ identity.ID) {
			c := b.EntityLogin(mt, "bob", "ops")
			c.Claim.Metadata = map[string]string{"host": "h2"}
			b.MustApply(c)
		}, false},
		"another member": {func(b *fsmtest.Fixture, mt mount.Mount, _ identity.ID) { b.LogIn(mt, "amy", "ops") }, false},
		"another entity": {func(b *fsmtest.Fixture, _ mount.Mount, _ identity.ID) { b.MustApply(b.NewEntity(2)) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			b, mt := fsmtest.NewIdentityFixture(t)
			b.MustApply(b.ExternalGroup(1, mt, "ops"))
			b.MustApply(&entity.PutGroup{Caller: b.As(b.Root), Change: identity.GroupChange{ID: top, Create: true, Policies: &[]string{"p"}, Subgroups: &[]identity.ID{fsmtest.IDOf("ops")}}})
			login, bob := b.LogIn(mt, "bob", "ops")
			write := b.CreateCommand(login, nil)
			tc.change(b, mt, bob)
			if announced := slices.ContainsFunc(b.M.Meta.Events.List, func(e core.Event) bool { return e.Type == core.EventPolicyChanged }); tc.stale && !announced {
				t.Error("no event tells caches of the change")
			}
			b.SnapshotAndRestore()
			if r := b.Apply(write); r.Stale != tc.stale || r.Code != 0 {
				t.Errorf("got %+v, want stale %v", r, tc.stale)
			}
		})
	}
}

func TestLoginMetadataMakesTemplatesStale(t *testing.T) {
	b, mt := fsmtest.NewIdentityFixture(t)
	b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: "default", Text: "{{identity.entity.aliases.x.metadata.host}}"}})
	login, _ := b.LogIn(mt, "bob")
	write, next := b.CreateCommand(login, nil), b.EntityLogin(mt, "bob")
	next.Claim.Metadata = map[string]string{"host": "h2"}
	b.MustApply(next)
	b.WantStale(write)
}

func TestExternalGroupsFollowTheDirectory(t *testing.T) {
	b, mt := fsmtest.NewIdentityFixture(t)
	b.MustApply(b.ExternalGroup(1, mt, "ops"))
	outdated := b.EntityLogin(mt, "bob", "ops")
	b.SetGroupPolicies(fsmtest.IDOf("ops"), "p")
	b.WantStale(outdated)
	login, bob := b.LogIn(mt, "bob", "OPS", "unmapped")
	b.WantIdentityPolicies(bob, "p")

	b.MustApply(&b.EntityRenewal(mt, login, "bob").Transact)
	b.WantIdentityPolicies(bob, "p")
	b.MustApply(b.EntityRenewal(mt, login, "bob"))
	b.WantIdentityPolicies(bob)
	b.MustApply(b.EntityRenewal(mt, login, "bob", "ops"))
	b.WantIdentityPolicies(bob, "p")
	b.MustApply(&core.DisableMount{Caller: b.As(b.Root), Path: mt.Path})
	b.WantIdentityPolicies(bob)
}

// earlierState returns a state of the previous cluster version with the login of bob, its child and
// grandchild, and an orphan.
func earlierState(t *testing.T) (b *fsmtest.Fixture, mt mount.Mount, tree []token.Hash, orphan token.Hash) {
	b = fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.IdentityVersion - 1})
	mt = b.EnableAuthMount("up")
	tree = append(tree, earlierLogin(b, mt, "bob"))
	for range 2 {
		tree = append(tree, b.CreateToken(tree[len(tree)-1], nil))
	}
	return b, mt, tree, b.CreateToken(tree[0], func(r *token.Record) { r.Parent = token.Hash{} })
}

func TestEarlierTokensKeepTheirEntity(t *testing.T) {
	for name, upgrade := range map[string]func(*fsmtest.Fixture){
		"upgrade": (*fsmtest.Fixture).UpgradeCluster,
		"restore of a backup": func(b *fsmtest.Fixture) {
			backup := b.Clone()
			b.UpgradeCluster()
			b.Restore(backup, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b, mt, tree, orphan := earlierState(t)
			batch := &core.BatchToken{Parent: fsmtest.MustLookup(b, tree[2]).Accessor}
			upgrade(b)
			b.SnapshotAndRestore()
			bob := fsmtest.DerivedID("bob")
			for _, rec := range []token.Record{fsmtest.MustLookup(b, tree[1]), fsmtest.MustLookup(b, tree[2]), b.M.BatchRecord(batch, token.Hash{})} {
				if rec.Login != (token.Login{Entity: bob.String()}) {
					t.Errorf("got a descendant with %+v, want only the entity %s", rec.Login, bob)
				}
			}
			b.WantStanding(identity.Active, tree...)
			if _, id := b.LogIn(mt, "bob"); id != bob {
				t.Errorf("got the entity %s, want the derived %s", id, bob)
			}
			b.SetDisabled(bob, true)
			b.WantStanding(identity.Disabled, tree...)
			b.WantStanding(identity.Active, orphan)
			if got := b.M.Tokens.BatchStatus(batch, b.At).Entity; got != identity.Disabled {
				t.Errorf("got the standing %d for a batch child, want it disabled", got)
			}

			b.MustApply(&entity.DeleteEntities{Caller: b.As(b.Root), IDs: []identity.ID{bob}})
			b.SnapshotAndRestore()
			if _, id := b.LogIn(mt, "bob"); id == bob {
				t.Error("the derived ID returned after its entity was deleted")
			}
			b.WantStanding(identity.Deleted, tree...)
		})
	}
}

func TestPreparedAliasTakesOverEarlierTokens(t *testing.T) {
	b, mt, tree, _ := earlierState(t)
	b.UpgradeCluster()
	b.MustApply(b.NewEntity(1))
	alias := b.NewAlias(2, fsmtest.NthID(1), mt, "bob")
	alias.Change.Derived = fsmtest.DerivedID("bob")
	b.MustApply(alias)
	b.SetDisabled(fsmtest.NthID(1), true)
	b.WantStanding(identity.Disabled, tree...)
	b.MustApply(&entity.DeleteEntityAlias{Caller: b.As(b.Root), ID: fsmtest.NthID(2)})
	if _, id := b.LogIn(mt, "bob"); id == fsmtest.DerivedID("bob") || id == fsmtest.NthID(1) {
		t.Errorf("got the former entity %s, want a new one", id)
	}
}

func TestRestoreKeepsEntitiesDisabled(t *testing.T) {
	b, mt := fsmtest.NewIdentityFixture(t)
	login, bob := b.LogIn(mt, "bob")
	b.MustApply(b.NewEntity(1))
	backup := b.Clone()
	_, amy := b.LogIn(mt, "amy")
	b.LogIn(mt, "cy")
	b.SetDisabled(bob, true)
	b.SetDisabled(amy, true)
	b.MustApply(&entity.DeleteEntities{Caller: b.As(b.Root), IDs: []identity.ID{fsmtest.NthID(1)}})

	var got []string
	for _, c := range b.Restore(backup, 0).Effects.Changes {
		got = append(got, fmt.Sprint(c.Kind, " ", c.Effect, " ", c.Count))
	}
	if want := []string{"disabled_entity kept 2", "entity removed 1", "entity returns 1"}; !slices.Equal(got, want) {
		t.Errorf("got the changes %q, want %q", got, want)
	}
	b.WantStanding(identity.Disabled, login)
	b.WantRefused(core.Forbidden, "permission denied", b.EntityLogin(mt, "amy"))
}

func TestRestoreKeepsEveryAccountOfADisabledEntityOut(t *testing.T) {
	// Each change returns the entity to disable, and an account of it that the backup treats otherwise.
	for name, change := range map[string]func(b *fsmtest.Fixture, mt mount.Mount, bob identity.Entity) (identity.ID, mount.Mount, string){
		"added alias": func(b *fsmtest.Fixture, _ mount.Mount, bob identity.Entity) (identity.ID, mount.Mount, string) {
			lab := ordered.At(b.M.Mounts.Enabled, "auth/lab/")
			b.MustApply(b.NewAlias(1, bob.ID, lab, "robert"))
			return bob.ID, lab, "robert"
		},
		"merged newer entity": func(b *fsmtest.Fixture, _ mount.Mount, bob identity.Entity) (identity.ID, mount.Mount, string) {
			lab := ordered.At(b.M.Mounts.Enabled, "auth/lab/")
			_, newer := b.LogIn(lab, "robert")
			b.MustApply(&entity.MergeEntities{Caller: b.As(b.Root), Merge: identity.Merge{To: bob.ID, From: []identity.ID{newer}}})
			return bob.ID, lab, "robert"
		},
		"renamed alias": func(b *fsmtest.Fixture, mt mount.Mount, bob identity.Entity) (identity.ID, mount.Mount, string) {
			a, _ := bob.Aliases.On(mt.Accessor)
			b.MustApply(&entity.PutEntityAlias{Caller: b.As(b.Root), Change: identity.AliasChange{ID: a.ID, Entity: bob.ID, Mount: mt.Accessor, Name: "robert"}})
			return bob.ID, mt, "robert"
		},
		"deleted and created again": func(b *fsmtest.Fixture, mt mount.Mount, bob identity.Entity) (identity.ID, mount.Mount, string) {
			b.MustApply(&entity.DeleteEntities{Caller: b.As(b.Root), IDs: []identity.ID{bob.ID}})
			_, again := b.LogIn(mt, "bob")
			return again, mt, "bob"
		},
	} {
		t.Run(name, func(t *testing.T) {
			b, mt := fsmtest.NewIdentityFixture(t)
			b.EnableAuthMount("lab")
			login, id := b.LogIn(mt, "bob")
			bob, _ := b.M.Identities().Entity(id)
			backup := b.Clone()
			entity, at, user := change(b, mt, bob)
			b.SetDisabled(entity, true)
			b.Revive(backup, 0)
			b.SnapshotAndRestore()
			b.WantStanding(identity.Disabled, login)
			b.WantRefused(core.Forbidden, "permission denied", b.EntityLogin(mt, "bob"))
			b.WantRefused(core.Forbidden, "permission denied", b.EntityLogin(at, user))
		})
	}
}

func TestRestoreKeepsAdoptedEarlierTokensDisabled(t *testing.T) {
	b, mt, tree, _ := earlierState(t)
	b.UpgradeCluster()
	b.MustApply(b.NewEntity(1))
	backup := b.Clone()
	alias := b.NewAlias(2, fsmtest.NthID(1), mt, "bob")
	alias.Change.Derived = fsmtest.DerivedID("bob")
	b.MustApply(alias)
	b.SetDisabled(fsmtest.NthID(1), true)
	b.Restore(backup, 0)
	b.WantStanding(identity.Disabled, tree...)
}

func TestOwnersOfAUserAreFoundInAnyCase(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt, other := b.EnableAuthMount("directory"), b.EnableAuthMount("other")
	for user, at := range map[string]mount.Mount{"Bob": mt, "bobby": mt, "bob": other} {
		c := b.Login(at, user)
		c.Login.Token.Login.Entity, c.Login.Token.Meta = fsmtest.DerivedID(user).String(), map[string]string{"username": user}
		b.MustApply(c)
	}
	if got, want := entity.OwnersOfUser(b.M.Freeze(), mt.UUID, "BOB", b.At), []string{fsmtest.DerivedID("Bob").String()}; !slices.Equal(got, want) {
		t.Errorf("got the owners %q, want %q", got, want)
	}
}

func TestOnlyOneWriteOfAGroupVersionApplies(t *testing.T) {
	b, _ := fsmtest.NewIdentityFixture(t)
	id := fsmtest.IDOf("team")
	b.MustApply(&entity.PutGroup{Change: identity.GroupChange{ID: id, Create: true}})
	write := &entity.PutGroup{Change: identity.GroupChange{ID: id, Members: &[]identity.ID{}}, IfVersion: 1}
	b.MustApply(write)
	b.WantStale(write)
}
