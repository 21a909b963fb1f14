package sysapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// person is bob with his login at auth/people.
type person struct {
	*apitest.Server
	token, entityID string
}

func rule(path, capability string) string {
	return fmt.Sprintf("path %q { capabilities = [%q] }\n", path, capability)
}

// newPerson logs bob in with the policy "own", which has the given text.
func newPerson(t *testing.T, text string) *person {
	t.Helper()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.CreateBob("people", obj{"token_policies": "own"})
	s.Put(rootID, "sys/policies/acl/own", obj{"policy": text}).Want(204)
	login := s.Login("people", "pw").Want(200)
	return &person{s, login.Text("auth.client_token"), login.Text("auth.entity_id")}
}

func (p *person) setTeam(team string) {
	p.Helper()
	p.Post(rootID, "identity/entity/id/"+p.entityID, obj{"metadata": obj{"team": team}}).Want(204)
}

// wantRead checks that capabilities, checks and explanations agree about reading a path.
func (p *person) wantRead(path string, want bool) {
	p.Helper()
	question := obj{"path": path, "capability": "read"}
	p.Post(p.token, "sys/capabilities-self", obj{"path": path}).Is("data.capabilities", map[bool]arr{true: {"read"}, false: {"deny"}}[want])
	p.Post(p.token, apitest.AuthorizePath, question).Is("data.allowed", want)
	p.Post(rootID, "sys/grove/explain", apitest.Merged(obj{"token": p.token}, question)).Is("data.allowed", want)
	p.Post(rootID, "sys/grove/explain", apitest.Merged(obj{"policies": "own", "entity_id": p.entityID}, question)).Is("data.allowed", want)
}

const teamFolder = "app/shop/{{identity.entity.metadata.team}}/*"

func TestTemplatesFollowTheEntity(t *testing.T) {
	t.Parallel()
	p := newPerson(t, rule(teamFolder, "read")+rule("auth/token/create", "update"))
	p.wantRead("app/shop/red/x", false)
	p.setTeam("red")
	p.wantRead("app/shop/red/x", true)
	p.wantRead("app/shop/blue/x", false)
	p.Get(p.token, "sys/internal/ui/resultant-acl").Is("data.glob_paths.app/shop/red/.capabilities", arr{"read"})
	p.OpenShop()
	for _, id := range []string{p.token, p.ChildOf(p.token, obj{}), p.Batch(p.token, obj{})} {
		p.ThroughGateway(id, "GET", "/red/x").Want(200)
		p.ThroughGateway(id, "GET", "/blue/x").Want(403)
	}
	p.setTeam("*")
	p.wantRead("app/shop/red/x", false)
}

func TestTemplatedDenyCoversOtherLetterCaseAtAGateway(t *testing.T) {
	t.Parallel()
	p := newPerson(t, rule("app/shop/*", "read")+rule(teamFolder, "deny"))
	p.OpenShop()
	p.ThroughGateway(p.token, "GET", "/blue/x").Want(403) // no value
	p.setTeam("Red")
	p.ThroughGateway(p.token, "GET", "/blue/x").Want(200)
	p.ThroughGateway(p.token, "GET", "/red/x").Want(403)
}

func TestTemplatesWithGroupsAndVisibleMounts(t *testing.T) {
	t.Parallel()
	p := newPerson(t, rule("auth/{{identity.groups.names.staff.metadata.mount}}/users/bob", "read"))
	p.Get(p.token, "sys/internal/ui/mounts/auth/people").Want(403)
	team := p.Post(rootID, "identity/group", obj{"member_entity_ids": p.entityID}).Want(200).Text("data.id")
	p.Post(rootID, "identity/group", obj{"name": "staff", "member_group_ids": team, "metadata": obj{"mount": "people"}}).Want(200)
	p.Get(p.token, "sys/internal/ui/mounts/auth/people").Want(200)
	p.Get(p.token, "auth/people/users/BOB").Want(200)
}

func TestSlashesInValuesNeedPermission(t *testing.T) {
	t.Parallel()
	p := newPerson(t, rule(teamFolder, "read"))
	p.setTeam("eu/red")
	p.wantRead("app/shop/eu/red/x", false)
	p.Put(rootID, "sys/policies/acl/own", obj{"policy": rule(teamFolder, "read"), "allow_slashes_in_identity_templates": true}).Want(204)
	p.Get(rootID, "sys/policies/acl/own").Is("data.allow_slashes_in_identity_templates", true)
	p.wantRead("app/shop/eu/red/x", true)
}

// TestChangedValueMakesAWriteStale changes a value between the check of a write and its effect.
func TestChangedValueMakesAWriteStale(t *testing.T) {
	t.Parallel()
	for selector, change := range map[string]func(*person){
		"identity.entity.metadata.team": func(p *person) { p.setTeam("amy") },
		"identity.groups.names.g.metadata.k": func(p *person) {
			p.Post(rootID, "identity/group/name/g", obj{"metadata": obj{"k": "amy"}}).Want(204)
		},
		"identity.entity.aliases.people.name": func(p *person) {
			p.Post(rootID, "sys/remount", obj{"from": "auth/people", "to": "auth/others"}).Want(200)
		},
	} {
		p := newPerson(t, rule("auth/token/create-orphan", "update"))
		p.setTeam("bob")
		p.Post(rootID, "identity/group", obj{"name": "g", "member_entity_ids": p.entityID, "metadata": obj{"k": "bob"}, "policies": "roles"}).Want(200)
		p.Put(rootID, "sys/policies/acl/roles", obj{"policy": rule("auth/token/roles/{{"+selector+"}}", "update")}).Want(204)
		// The token of a second login method survives the move of the first.
		p.CreateBob("second")
		accessor := p.Get(rootID, "sys/auth/second").Text("data.accessor")
		p.Post(rootID, "identity/entity-alias", obj{"name": "bob", "mount_accessor": accessor, "canonical_id": p.entityID}).Want(200)
		id := p.Login("second", "pw").Want(200).Text("auth.client_token")
		p.Post(rootID, "auth/token/roles/bob", obj{}).Want(204)
		p.Post(id, "auth/token/roles/bob", obj{"renewable": true}).Want(204)
		p.Store.BeforePropose = func() { change(p) }
		p.Post(id, "auth/token/roles/bob", obj{"renewable": false}).Want(403)
	}
}

func TestStoredTemplatesStayInactiveUntilWritten(t *testing.T) {
	t.Parallel()
	const path = "sys/policies/acl/own"
	text := rule("app/{{identity.entity.id}}", "read")
	s := apitest.NewServer(t, apitest.AllEngines)
	s.CreateBob("people", obj{"token_policies": "own"})
	s.Put(rootID, path, obj{"policy": rule(teamFolder, "deny")}).Refused(400, "finish the upgrade")
	s.Put(rootID, path, obj{"policy": text, "allow_slashes_in_identity_templates": true}).Refused(400, "finish the upgrade")
	s.Put(rootID, path, obj{"policy": text}).Want(200)
	login := s.Login("people", "pw").Want(200)
	p := &person{s, login.Text("auth.client_token"), login.Text("auth.entity_id")}
	own := obj{"path": "identity/entity/id/" + p.entityID}
	s.Post(p.token, "sys/capabilities-self", own).Is("data.capabilities", arr{"deny"})

	s.RaiseClusterVersion()
	s.Post(p.token, "sys/capabilities-self", own).Is("data.capabilities", arr{"read"})
	p.wantRead("app/"+p.entityID, false)
	s.Get(rootID, "sys/grove/inactive-templates").Is("data.policies", arr{"own"})
	for _, r := range []*apitest.Response{
		s.List(rootID, "sys/policies/acl"), s.Get(rootID, "sys/policy"), s.Get(rootID, path).Is("data.inactive_templates", true),
		s.Post(rootID, "sys/grove/explain", obj{"token": p.token, "path": "app/x", "capability": "read"}),
	} {
		if warnings := fmt.Sprint(r.At("warnings")); !strings.Contains(warnings, `"own"`) {
			t.Errorf("%s: got the warnings %s, want one about the policy", r.What, warnings)
		}
	}

	s.Put(rootID, path, obj{"policy": text}).Want(204).Advises("apply from now on")
	p.wantRead("app/"+p.entityID, true)
	s.Get(rootID, "sys/grove/inactive-templates").Is("data.policies", arr{})
	s.List(rootID, "sys/policies/acl").Warns()
}
