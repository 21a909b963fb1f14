package fsm

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// idOf returns the random ID that a text stands for.
func idOf(text string) identity.ID {
	seed := sha256.Sum256([]byte(text))
	id, _ := identity.NewID(bytes.NewReader(seed[:]))
	return id
}

func nthID(n int) identity.ID { return idOf(fmt.Sprint(n)) }

func firstIDs(n int) (ids []identity.ID) {
	for i := range n {
		ids = append(ids, nthID(i))
	}
	return ids
}

// derivedID stands for the ID that an earlier release gave a user.
func derivedID(user string) identity.ID {
	sum := sha256.Sum256([]byte(user))
	return identity.ID(sum[:16])
}

func (b *fixture) newEntity(n int) *entity.PutEntity {
	return &entity.PutEntity{Caller: b.as(b.root), Change: identity.EntityChange{ID: nthID(n), Create: true}}
}

func (b *fixture) setDisabled(id identity.ID, disabled bool) {
	b.Helper()
	b.mustApply(&entity.PutEntity{Caller: b.as(b.root), Change: identity.EntityChange{ID: id, Disabled: &disabled}})
}

func (b *fixture) newAlias(n int, entity identity.ID, mt mount.Mount, name string) *entity.PutEntityAlias {
	return &entity.PutEntityAlias{Caller: b.as(b.root), Change: identity.AliasChange{ID: nthID(n), Create: true, Entity: entity, Mount: mt.Accessor, Name: name}}
}

// externalGroup returns the command that makes the alias nthID(n) for the new group idOf(name).
func (b *fixture) externalGroup(n int, mt mount.Mount, name string) *entity.PutGroupAlias {
	return &entity.PutGroupAlias{Caller: b.as(b.root), Change: identity.GroupAliasChange{
		ID: nthID(n), Create: true, Mount: mt.Accessor, Name: name, Group: idOf(name), CreateGroup: true, Key: idOf("key of " + name),
	}}
}

func (b *fixture) setGroupPolicies(id identity.ID, policies ...string) {
	b.Helper()
	b.mustApply(&entity.PutGroup{Caller: b.as(b.root), Change: identity.GroupChange{ID: id, Policies: new(append([]string{}, policies...))}})
}

// claim returns what a proposer with the present state claims for a user.
func (b *fixture) claim(mt mount.Mount, user string, groups ...string) identity.Claim {
	b.next++
	s, c := b.m.Identities(), identity.Claim{Mount: mt.Accessor, Name: user, Groups: groups}
	if e, ok := s.EntityByAlias(mt.Accessor, user); ok {
		c.Entity = e.ID
	} else {
		c.Entity, c.NewAlias = idOf(fmt.Sprint("entity", b.next)), idOf(fmt.Sprint("alias", b.next))
		if s.DerivesIDs(mt.Accessor) && !s.Used(derivedID(user)) {
			c.Entity = derivedID(user)
		}
	}
	c.Policies = s.Policies(new(s.Preview(&c, b.at).Entity))
	return c
}

func (b *fixture) entityLogin(mt mount.Mount, user string, groups ...string) *entity.EntityLogin {
	c := &entity.EntityLogin{Transact: *b.login(mt, user), Claim: b.claim(mt, user, groups...)}
	c.Transact.Login.Token.Login.Entity = c.Claim.Entity.String()
	return c
}

func (b *fixture) entityRenewal(mt mount.Mount, h token.Hash, user string, groups ...string) *entity.EntityRenewal {
	c := &entity.EntityRenewal{Transact: *b.transaction(mt), Claim: b.claim(mt, user, groups...)}
	c.Transact.Renew = &core.Renewal{Target: core.Target{Token: h}, DefaultTTL: time.Hour, MaxTTL: 2 * time.Hour}
	return c
}

// logIn returns the token and the entity of a login.
func (b *fixture) logIn(mt mount.Mount, user string, groups ...string) (token.Hash, identity.ID) {
	b.Helper()
	c := b.entityLogin(mt, user, groups...)
	return b.mustApply(c).Token.Hash, c.Claim.Entity
}

// earlierLogin returns the token of a login as releases without identities make it.
func (b *fixture) earlierLogin(mt mount.Mount, user string) token.Hash {
	b.Helper()
	c := b.login(mt, user)
	c.Login.Token.Login.Entity = derivedID(user).String()
	return b.mustApply(c).Token.Hash
}

func (b *fixture) wantStanding(want identity.Standing, hs ...token.Hash) {
	b.Helper()
	for i, h := range hs {
		if got := b.m.Tokens.Status(h, b.at).Entity; got != want {
			b.Errorf("token %d: got standing %d, want %d", i, got, want)
		}
		if r := b.apply(&core.UseToken{Caller: b.as(h), AnyEpoch: true}); r.Stale != (want != identity.Active) || r.Code != 0 {
			b.Errorf("token %d with standing %d as a caller: got %+v", i, want, r)
		}
	}
}

func (b *fixture) wantIdentityPolicies(id identity.ID, want ...string) {
	b.Helper()
	e, _ := b.m.Identities().Entity(id)
	if got := b.m.Identities().Policies(&e); !slices.Equal(got, want) {
		b.Errorf("got the identity policies %q, want %q", got, want)
	}
}

func newIdentityFixture(t *testing.T) (*fixture, mount.Mount) {
	b := newFixture(t)
	b.upgradeCluster()
	return b, b.enableAuthMount("up")
}

func TestIdentitiesNeedTheirVersion(t *testing.T) {
	b := newFixture(t)
	b.mustApply(&core.SetClusterVersion{Version: core.IdentityVersion - 1})
	mt := b.enableAuthMount("up")
	b.wantRefused(core.Invalid, "finish the upgrade", b.newEntity(1))
	b.wantRefused(core.Invalid, "finish the upgrade", b.entityLogin(mt, "bob"))
	if child := mustLookup(b, b.createToken(b.earlierLogin(mt, "bob"), nil)); !child.Login.IsZero() {
		t.Errorf("got a child with %+v, want none, as the previous release makes it", child.Login)
	}
}

func TestSimultaneousFirstLoginsMakeOneEntity(t *testing.T) {
	b, mt := newIdentityFixture(t)
	first, second := b.entityLogin(mt, "bob"), b.entityLogin(mt, "bob")
	b.mustApply(first)
	b.wantStale(second)
	b.wantAlive(false, second.Transact.Login.Token.Hash)
	b.at = b.at.Add(time.Minute)
	_, id := b.logIn(mt, "bob")
	e, _ := b.m.Identities().Entity(id)
	if id != first.Claim.Entity || b.m.Identities().Len() != 1 || e.LastLogin != b.at || !e.Implicit {
		t.Errorf("got %d entities and %+v, want the implicit one of the first login, last seen now", b.m.Identities().Len(), e)
	}
}

func TestRefusedLoginMakesNoEntity(t *testing.T) {
	b, mt := newIdentityFixture(t)
	c := b.entityLogin(mt, "bob")
	c.Transact.Login.Token.TTL = 0
	if r := b.apply(c); r.Code != core.Invalid || b.m.Identities().Len() != 0 {
		t.Errorf("got %+v and %d entities, want a refusal and none", r, b.m.Identities().Len())
	}
}

func TestDisabledEntityRefusesItsTree(t *testing.T) {
	b, mt := newIdentityFixture(t)
	login, id := b.logIn(mt, "bob")
	child := b.createToken(login, nil)
	orphan := b.createToken(child, func(r *token.Record) { r.Parent = token.Hash{} })
	b.mustApply(b.newEntity(1))
	other := b.createToken(child, func(r *token.Record) { r.Role, r.Login.Entity = "r", nthID(1).String() })
	belowOther := b.createToken(other, nil)
	again := b.entityLogin(mt, "bob")
	again.Transact.Writes = []core.Write{put("secret", "used")}

	b.setDisabled(id, true)
	b.snapshotAndRestore()
	b.wantStanding(identity.Disabled, login, child, orphan, other, belowOther)
	b.wantRefused(core.Forbidden, "permission denied", again)
	b.wantStorage(mt)

	b.setDisabled(id, false)
	b.wantStanding(identity.Active, login, child, other, belowOther)
	b.mustApply(&entity.DeleteEntities{Caller: b.as(b.root), IDs: []identity.ID{id}})
	b.wantStanding(identity.Deleted, login, child, other, belowOther)
}

func TestChildCannotChooseItsEntity(t *testing.T) {
	b, mt := newIdentityFixture(t)
	login, _ := b.logIn(mt, "bob")
	b.mustApply(b.newEntity(1))
	if r := b.apply(b.createCommand(login, func(r *token.Record) { r.Login.Entity = nthID(1).String() })); r.Code != core.Invalid {
		t.Errorf("another entity without a role: got %+v, want a refusal", r)
	}
	b.setDisabled(nthID(1), true)
	b.wantRefused(core.Forbidden, "permission denied", b.createCommand(login, func(r *token.Record) { r.Role, r.Login.Entity = "r", nthID(1).String() }))
}

func TestIdentityChangesMakeOnlyTheirTokensStale(t *testing.T) {
	top := idOf("top")
	for name, tc := range map[string]struct {
		change func(b *fixture, mt mount.Mount, bob identity.ID)
		stale  bool
	}{
		"policies of the entity": {func(b *fixture, _ mount.Mount, bob identity.ID) {
			b.mustApply(&entity.PutEntity{Caller: b.as(b.root), Change: identity.EntityChange{ID: bob, Policies: &[]string{}}})
		}, true},
		"policies of an inherited group": {func(b *fixture, _ mount.Mount, _ identity.ID) { b.setGroupPolicies(top) }, true},
		"text of a group's policy": {func(b *fixture, _ mount.Mount, _ identity.ID) {
			b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: "p"}})
		}, true},
		"deleted inherited group": {func(b *fixture, _ mount.Mount, _ identity.ID) {
			b.mustApply(&entity.DeleteGroup{Caller: b.as(b.root), ID: top})
		}, true},
		"deleted group alias": {func(b *fixture, _ mount.Mount, _ identity.ID) {
			b.mustApply(&entity.DeleteGroupAlias{Caller: b.as(b.root), ID: nthID(1)})
		}, true},
		"login with other groups":    {func(b *fixture, mt mount.Mount, _ identity.ID) { b.logIn(mt, "bob") }, true},
		"login with the same groups": {func(b *fixture, mt mount.Mount, _ identity.ID) { b.logIn(mt, "bob", "ops") }, false},
		"login with metadata that no policy reads": {func(b *fixture, mt mount.Mount, _ identity.ID) {
			c := b.entityLogin(mt, "bob", "ops")
			c.Claim.Metadata = map[string]string{"host": "h2"}
			b.mustApply(c)
		}, false},
		"another member": {func(b *fixture, mt mount.Mount, _ identity.ID) { b.logIn(mt, "amy", "ops") }, false},
		"another entity": {func(b *fixture, _ mount.Mount, _ identity.ID) { b.mustApply(b.newEntity(2)) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			b, mt := newIdentityFixture(t)
			b.mustApply(b.externalGroup(1, mt, "ops"))
			b.mustApply(&entity.PutGroup{Caller: b.as(b.root), Change: identity.GroupChange{ID: top, Create: true, Policies: &[]string{"p"}, Subgroups: &[]identity.ID{idOf("ops")}}})
			login, bob := b.logIn(mt, "bob", "ops")
			write := b.createCommand(login, nil)
			tc.change(b, mt, bob)
			if announced := slices.ContainsFunc(b.m.Meta.Events.List, func(e core.Event) bool { return e.Type == core.EventPolicyChanged }); tc.stale && !announced {
				t.Error("no event tells caches of the change")
			}
			b.snapshotAndRestore()
			if r := b.apply(write); r.Stale != tc.stale || r.Code != 0 {
				t.Errorf("got %+v, want stale %v", r, tc.stale)
			}
		})
	}
}

func TestLoginMetadataMakesTemplatesStale(t *testing.T) {
	b, mt := newIdentityFixture(t)
	b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: "default", Text: "{{identity.entity.aliases.x.metadata.host}}"}})
	login, _ := b.logIn(mt, "bob")
	write, next := b.createCommand(login, nil), b.entityLogin(mt, "bob")
	next.Claim.Metadata = map[string]string{"host": "h2"}
	b.mustApply(next)
	b.wantStale(write)
}

func TestExternalGroupsFollowTheDirectory(t *testing.T) {
	b, mt := newIdentityFixture(t)
	b.mustApply(b.externalGroup(1, mt, "ops"))
	outdated := b.entityLogin(mt, "bob", "ops")
	b.setGroupPolicies(idOf("ops"), "p")
	b.wantStale(outdated)
	login, bob := b.logIn(mt, "bob", "OPS", "unmapped")
	b.wantIdentityPolicies(bob, "p")

	b.mustApply(&b.entityRenewal(mt, login, "bob").Transact)
	b.wantIdentityPolicies(bob, "p")
	b.mustApply(b.entityRenewal(mt, login, "bob"))
	b.wantIdentityPolicies(bob)
	b.mustApply(b.entityRenewal(mt, login, "bob", "ops"))
	b.wantIdentityPolicies(bob, "p")
	b.mustApply(&core.DisableMount{Caller: b.as(b.root), Path: mt.Path})
	b.wantIdentityPolicies(bob)
}

// earlierState returns a state of the previous cluster version with the login of bob, its child and
// grandchild, and an orphan.
func earlierState(t *testing.T) (b *fixture, mt mount.Mount, tree []token.Hash, orphan token.Hash) {
	b = newFixture(t)
	b.mustApply(&core.SetClusterVersion{Version: core.IdentityVersion - 1})
	mt = b.enableAuthMount("up")
	tree = append(tree, b.earlierLogin(mt, "bob"))
	for range 2 {
		tree = append(tree, b.createToken(tree[len(tree)-1], nil))
	}
	return b, mt, tree, b.createToken(tree[0], func(r *token.Record) { r.Parent = token.Hash{} })
}

func TestEarlierTokensKeepTheirEntity(t *testing.T) {
	for name, upgrade := range map[string]func(*fixture){
		"upgrade": (*fixture).upgradeCluster,
		"restore of a backup": func(b *fixture) {
			backup := b.clone()
			b.upgradeCluster()
			b.restore(backup, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b, mt, tree, orphan := earlierState(t)
			batch := &core.BatchToken{Parent: mustLookup(b, tree[2]).Accessor}
			upgrade(b)
			b.snapshotAndRestore()
			bob := derivedID("bob")
			for _, rec := range []token.Record{mustLookup(b, tree[1]), mustLookup(b, tree[2]), b.m.BatchRecord(batch, token.Hash{})} {
				if rec.Login != (token.Login{Entity: bob.String()}) {
					t.Errorf("got a descendant with %+v, want only the entity %s", rec.Login, bob)
				}
			}
			b.wantStanding(identity.Active, tree...)
			if _, id := b.logIn(mt, "bob"); id != bob {
				t.Errorf("got the entity %s, want the derived %s", id, bob)
			}
			b.setDisabled(bob, true)
			b.wantStanding(identity.Disabled, tree...)
			b.wantStanding(identity.Active, orphan)
			if got := b.m.Tokens.BatchStatus(batch, b.at).Entity; got != identity.Disabled {
				t.Errorf("got the standing %d for a batch child, want it disabled", got)
			}

			b.mustApply(&entity.DeleteEntities{Caller: b.as(b.root), IDs: []identity.ID{bob}})
			b.snapshotAndRestore()
			if _, id := b.logIn(mt, "bob"); id == bob {
				t.Error("the derived ID returned after its entity was deleted")
			}
			b.wantStanding(identity.Deleted, tree...)
		})
	}
}

func TestPreparedAliasTakesOverEarlierTokens(t *testing.T) {
	b, mt, tree, _ := earlierState(t)
	b.upgradeCluster()
	b.mustApply(b.newEntity(1))
	alias := b.newAlias(2, nthID(1), mt, "bob")
	alias.Change.Derived = derivedID("bob")
	b.mustApply(alias)
	b.setDisabled(nthID(1), true)
	b.wantStanding(identity.Disabled, tree...)
	b.mustApply(&entity.DeleteEntityAlias{Caller: b.as(b.root), ID: nthID(2)})
	if _, id := b.logIn(mt, "bob"); id == derivedID("bob") || id == nthID(1) {
		t.Errorf("got the former entity %s, want a new one", id)
	}
}

func TestRestoreKeepsEntitiesDisabled(t *testing.T) {
	b, mt := newIdentityFixture(t)
	login, bob := b.logIn(mt, "bob")
	b.mustApply(b.newEntity(1))
	backup := b.clone()
	_, amy := b.logIn(mt, "amy")
	b.logIn(mt, "cy")
	b.setDisabled(bob, true)
	b.setDisabled(amy, true)
	b.mustApply(&entity.DeleteEntities{Caller: b.as(b.root), IDs: []identity.ID{nthID(1)}})

	var got []string
	for _, c := range b.restore(backup, 0).Effects.Changes {
		got = append(got, fmt.Sprint(c.Kind, " ", c.Effect, " ", c.Count))
	}
	if want := []string{"disabled_entity kept 2", "entity removed 1", "entity returns 1"}; !slices.Equal(got, want) {
		t.Errorf("got the changes %q, want %q", got, want)
	}
	b.wantStanding(identity.Disabled, login)
	b.wantRefused(core.Forbidden, "permission denied", b.entityLogin(mt, "amy"))
}

func TestRestoreKeepsEveryAccountOfADisabledEntityOut(t *testing.T) {
	// Each change returns the entity to disable, and an account of it that the backup treats otherwise.
	for name, change := range map[string]func(b *fixture, mt mount.Mount, bob identity.Entity) (identity.ID, mount.Mount, string){
		"added alias": func(b *fixture, _ mount.Mount, bob identity.Entity) (identity.ID, mount.Mount, string) {
			lab := ordered.At(b.m.Mounts.Enabled, "auth/lab/")
			b.mustApply(b.newAlias(1, bob.ID, lab, "robert"))
			return bob.ID, lab, "robert"
		},
		"merged newer entity": func(b *fixture, _ mount.Mount, bob identity.Entity) (identity.ID, mount.Mount, string) {
			lab := ordered.At(b.m.Mounts.Enabled, "auth/lab/")
			_, newer := b.logIn(lab, "robert")
			b.mustApply(&entity.MergeEntities{Caller: b.as(b.root), Merge: identity.Merge{To: bob.ID, From: []identity.ID{newer}}})
			return bob.ID, lab, "robert"
		},
		"renamed alias": func(b *fixture, mt mount.Mount, bob identity.Entity) (identity.ID, mount.Mount, string) {
			a, _ := bob.Aliases.On(mt.Accessor)
			b.mustApply(&entity.PutEntityAlias{Caller: b.as(b.root), Change: identity.AliasChange{ID: a.ID, Entity: bob.ID, Mount: mt.Accessor, Name: "robert"}})
			return bob.ID, mt, "robert"
		},
		"deleted and created again": func(b *fixture, mt mount.Mount, bob identity.Entity) (identity.ID, mount.Mount, string) {
			b.mustApply(&entity.DeleteEntities{Caller: b.as(b.root), IDs: []identity.ID{bob.ID}})
			_, again := b.logIn(mt, "bob")
			return again, mt, "bob"
		},
	} {
		t.Run(name, func(t *testing.T) {
			b, mt := newIdentityFixture(t)
			b.enableAuthMount("lab")
			login, id := b.logIn(mt, "bob")
			bob, _ := b.m.Identities().Entity(id)
			backup := b.clone()
			entity, at, user := change(b, mt, bob)
			b.setDisabled(entity, true)
			b.restore(backup, 0)
			b.snapshotAndRestore()
			b.wantStanding(identity.Disabled, login)
			b.wantRefused(core.Forbidden, "permission denied", b.entityLogin(mt, "bob"))
			b.wantRefused(core.Forbidden, "permission denied", b.entityLogin(at, user))
		})
	}
}

func TestRestoreKeepsAdoptedEarlierTokensDisabled(t *testing.T) {
	b, mt, tree, _ := earlierState(t)
	b.upgradeCluster()
	b.mustApply(b.newEntity(1))
	backup := b.clone()
	alias := b.newAlias(2, nthID(1), mt, "bob")
	alias.Change.Derived = derivedID("bob")
	b.mustApply(alias)
	b.setDisabled(nthID(1), true)
	b.restore(backup, 0)
	b.wantStanding(identity.Disabled, tree...)
}

func TestOwnersOfAUserAreFoundInAnyCase(t *testing.T) {
	b := newFixture(t)
	mt, other := b.enableAuthMount("directory"), b.enableAuthMount("other")
	for user, at := range map[string]mount.Mount{"Bob": mt, "bobby": mt, "bob": other} {
		c := b.login(at, user)
		c.Login.Token.Login.Entity, c.Login.Token.Meta = derivedID(user).String(), map[string]string{"username": user}
		b.mustApply(c)
	}
	if got, want := entity.OwnersOfUser(b.m.Freeze(), mt.UUID, "BOB", b.at), []string{derivedID("Bob").String()}; !slices.Equal(got, want) {
		t.Errorf("got the owners %q, want %q", got, want)
	}
}
