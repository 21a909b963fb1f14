package fsmtest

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
	"github.com/tokengrove/grove/fsm/token"
)

// IDOf returns the random ID that a text stands for.
func IDOf(text string) identity.ID {
	seed := sha256.Sum256([]byte(text))
	id, _ := identity.NewID(bytes.NewReader(seed[:]))
	return id
}

func NthID(n int) identity.ID { return IDOf(fmt.Sprint(n)) }

func FirstIDs(n int) (ids []identity.ID) {
	for i := range n {
		ids = append(ids, NthID(i))
	}
	return ids
}

// DerivedID stands for the ID that an earlier release gave a user.
func DerivedID(user string) identity.ID {
	sum := sha256.Sum256([]byte(user))
	return identity.ID(sum[:16])
}

func (b *Fixture) NewEntity(n int) *entity.PutEntity {
	return &entity.PutEntity{Caller: b.As(b.Root), Change: identity.EntityChange{ID: NthID(n), Create: true}}
}

func (b *Fixture) SetDisabled(id identity.ID, disabled bool) {
	b.Helper()
	b.MustApply(&entity.PutEntity{Caller: b.As(b.Root), Change: identity.EntityChange{ID: id, Disabled: &disabled}})
}

func (b *Fixture) NewAlias(n int, owner identity.ID, mt mount.Mount, name string) *entity.PutEntityAlias {
	return &entity.PutEntityAlias{Caller: b.As(b.Root), Change: identity.AliasChange{ID: NthID(n), Create: true, Entity: owner, Mount: mt.Accessor, Name: name}}
}

// ExternalGroup returns the command that makes the alias NthID(n) for the new group IDOf(name).
func (b *Fixture) ExternalGroup(n int, mt mount.Mount, name string) *entity.PutGroupAlias {
	return &entity.PutGroupAlias{Caller: b.As(b.Root), Change: identity.GroupAliasChange{
		ID: NthID(n), Create: true, Mount: mt.Accessor, Name: name, Group: IDOf(name), CreateGroup: true, Key: IDOf("key of " + name),
	}}
}

func (b *Fixture) SetGroupPolicies(id identity.ID, policies ...string) {
	b.Helper()
	b.MustApply(&entity.PutGroup{Caller: b.As(b.Root), Change: identity.GroupChange{ID: id, Policies: new(append([]string{}, policies...))}})
}

// Claim returns what a proposer with the present state claims for a user.
func (b *Fixture) Claim(mt mount.Mount, user string, groups ...string) identity.Claim {
	b.Next++
	s, c := b.M.Identities(), identity.Claim{Mount: mt.Accessor, Name: user, Groups: groups}
	if e, ok := s.EntityByAlias(mt.Accessor, user); ok {
		c.Entity = e.ID
	} else {
		c.Entity, c.NewAlias = IDOf(fmt.Sprint("entity", b.Next)), IDOf(fmt.Sprint("alias", b.Next))
		if s.DerivesIDs(mt.Accessor) && !s.Used(DerivedID(user)) {
			c.Entity = DerivedID(user)
		}
	}
	c.Policies = s.Policies(new(s.Preview(&c, b.At).Entity))
	return c
}

func (b *Fixture) EntityLogin(mt mount.Mount, user string, groups ...string) *entity.EntityLogin {
	c := &entity.EntityLogin{Transact: *b.Login(mt, user), Claim: b.Claim(mt, user, groups...)}
	c.Transact.Login.Token.Login.Entity = c.Claim.Entity.String()
	return c
}

func (b *Fixture) EntityRenewal(mt mount.Mount, h token.Hash, user string, groups ...string) *entity.EntityRenewal {
	c := &entity.EntityRenewal{Transact: *b.Transaction(mt), Claim: b.Claim(mt, user, groups...)}
	c.Transact.Renew = &core.Renewal{Target: core.Target{Token: h}, DefaultTTL: time.Hour, MaxTTL: 2 * time.Hour}
	return c
}

// LogIn returns the token and the entity of a login.
func (b *Fixture) LogIn(mt mount.Mount, user string, groups ...string) (token.Hash, identity.ID) {
	b.Helper()
	c := b.EntityLogin(mt, user, groups...)
	return b.MustApply(c).Token.Hash, c.Claim.Entity
}

func (b *Fixture) WantStanding(want identity.Standing, hs ...token.Hash) {
	b.Helper()
	for i, h := range hs {
		if got := b.M.Tokens.Status(h, b.At).Entity; got != want {
			b.Errorf("token %d: got standing %d, want %d", i, got, want)
		}
		if r := b.Apply(&core.UseToken{Caller: b.As(h), AnyEpoch: true}); r.Stale != (want != identity.Active) || r.Code != 0 {
			b.Errorf("token %d with standing %d as a caller: got %+v", i, want, r)
		}
	}
}

func (b *Fixture) WantIdentityPolicies(id identity.ID, want ...string) {
	b.Helper()
	e, _ := b.M.Identities().Entity(id)
	if got := b.M.Identities().Policies(&e); !slices.Equal(got, want) {
		b.Errorf("got the identity policies %q, want %q", got, want)
	}
}

func NewIdentityFixture(t *testing.T) (*Fixture, mount.Mount) {
	b := NewFixture(t)
	b.UpgradeCluster()
	return b, b.EnableAuthMount("up")
}
