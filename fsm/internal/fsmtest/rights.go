package fsmtest

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/setting"
)

// RightsFixture has the user amy, who gets one policy from each source.
type RightsFixture struct {
	*Fixture
	Mount mount.Mount
	Amy   identity.ID
}

func NewRightsFixture(t *testing.T) *RightsFixture {
	b := &RightsFixture{Fixture: NewCurrentFixture(t)}
	b.Mount = b.EnableAuthMount("people")
	b.MustApply(b.ExternalGroup(1, b.Mount, "ldap"))
	b.SetGroupPolicies(IDOf("ldap"), "external")
	_, b.Amy = b.LogIn(b.Mount, "amy", "ldap")
	b.MustApplyAll([]core.Command{
		b.EntityPolicies("own"),
		b.Group(identity.GroupChange{ID: IDOf("team"), Create: true, Policies: &[]string{"team"}, Members: &[]identity.ID{b.Amy}}),
		b.Group(identity.GroupChange{ID: IDOf("all"), Create: true, Policies: &[]string{"all"}, Subgroups: &[]identity.ID{IDOf("team")}}),
		&core.PutPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: "p"}},
	})
	b.MustApply(&core.PutRole{Caller: b.As(b.Root), Role: role.Role{Name: "r"}})
	b.MustApply(&core.PutSetting{Entry: setting.Entry{Key: "gateway/g", Value: []byte("{}")}})
	b.MustApply(&wrapping.WriteCubbyhole{Caller: b.As(b.Root), Path: "c", Value: []byte("v")})
	return b
}

func (b *RightsFixture) EntityPolicies(names ...string) core.Command {
	return &entity.PutEntity{Caller: b.As(b.Root), Change: identity.EntityChange{ID: b.Amy, Policies: new(append([]string{}, names...))}}
}

func (b *RightsFixture) Group(c identity.GroupChange) core.Command {
	return &entity.PutGroup{Caller: b.As(b.Root), Change: c}
}

func (b *RightsFixture) Members(ids ...identity.ID) core.Command {
	return b.Group(identity.GroupChange{ID: IDOf("team"), Members: new(append([]identity.ID{}, ids...))})
}

// Rights describes what a login of amy gets, and which of the other objects exist.
func (b *RightsFixture) Rights() string {
	s := b.M.Identities()
	e, _ := s.EntityByAlias(b.Mount.Accessor, "amy")
	_, hasPolicy := b.M.Rules.Policy("p")
	_, hasRole := b.M.Rules.Role("r")
	cubbyhole, _ := wrapping.Of(b.M).Get(b.Root, b.At)
	gateway, _ := b.M.Settings().Get("gateway/g")
	return fmt.Sprint(s.Policies(&e), hasPolicy, hasRole, gateway != nil, s.GroupByAlias(b.Mount.Accessor, "ldap") != nil,
		cubbyhole.Len(), loginmfa.Of(b.M).Enforced())
}

func (b *RightsFixture) Enforce(e mfa.Enforcement) core.Command {
	if !loginmfa.Of(b.M).Table.HasMethod("m") {
		b.MustApply(b.PutMFAMethod("m"))
	}
	old, _ := loginmfa.Of(b.M).Enforcement("e")
	e.ID, e.Name, e.Methods, e.Version = "e", "e", []string{"m"}, old.Version
	return &loginmfa.PutMFAEnforcement{Caller: b.As(b.Root), Enforcement: e}
}

func (b *RightsFixture) AliasOfAmy() identity.ID {
	e, _ := b.M.Identities().Entity(b.Amy)
	a, _ := e.Aliases.On(b.Mount.Accessor)
	return a.ID
}
