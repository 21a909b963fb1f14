package migrate_test

import (
	"testing"

	"github.com/tokengrove/grove/cmd/grove/migrate"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const (
	appPolicy = "sys/policies/acl/app"
	readAll   = `path "*" { capabilities = ["read"] }`
)

func acceptRestrictions(c *migrate.Config) { c.Accept = []migrate.DifferenceKind{migrate.Restriction} }

func TestNoObjectGainsAWiderPolicyOfGrove(t *testing.T) {
	for _, kind := range []string{"conflict", "kept", "only in Grove"} {
		t.Run(kind, func(t *testing.T) {
			p := newBobPair(t)
			if kind == "kept" {
				p.writeOld(appPolicy, obj{"policy": readAuth})
			}
			p.writeOld("auth/token/roles/holder", obj{"allowed_policies": "app,other"})
			amy := p.writeOld("identity/entity", obj{}).Text("data.id")
			eve := p.writeOld("identity/entity", obj{}).Text("data.id")
			team := "identity/group/id/" + p.writeOld("identity/group", obj{"policies": "app"}).Text("data.id")
			p.copyExactly()
			p.writeNew(appPolicy, obj{"policy": readAll})
			if kind == "conflict" {
				p.writeOld(appPolicy, obj{"policy": readAuth})
			}
			p.writeOld("auth/token/roles/holder", obj{"allowed_policies": "app"})
			p.writeOld("auth/token/roles/new", obj{"allowed_policies": "app"})
			p.writeOld("auth/token/roles/unrelated", obj{"allowed_policies": "other"})
			p.writeOld(bobsUser, obj{"token_policies": "app"})
			p.writeOld(entities+amy, obj{"policies": "app"})
			newcomer := p.writeOld("identity/entity", obj{}).Text("data.id")
			p.writeOld(team, obj{"member_entity_ids": []string{eve, newcomer}})
			for range 2 {
				wantMention(t, p.copy().Unaccepted(), "restriction")
				p.Get(root, "auth/token/roles/new").Want(404)
				p.Get(root, team).Is("data.member_entity_ids", apitest.Arr{newcomer})
				p.Get(root, entities+newcomer).Is("data.disabled", true)
				for path, field := range map[string]string{bobsUser: "data.token_policies", entities + amy: "data.policies"} {
					if got, _ := p.Get(root, path).At(field).(apitest.Arr); len(got) > 0 && got[0] == "app" {
						t.Errorf("%s has gained the policy", path)
					}
				}
			}
			p.wantEqual("auth/token/roles/holder", "data")
			p.wantEqual("auth/token/roles/unrelated", "data")

			p.run(acceptRestrictions)
			p.wantEqual("auth/token/roles/new", "data")
			p.wantEqual(bobsUser, "data.token_policies")
			p.wantEqual(entities+amy, "data.policies")
			p.wantEqual(team, "data.member_entity_ids")
		})
	}
}

func TestNewMemberGainsNothingThroughAKeptGroup(t *testing.T) {
	for name, change := range map[string]func(p *pair, id string){
		"policy": func(p *pair, id string) { p.writeNew("identity/group/id/"+id, obj{"policies": "admin"}) },
		"parent": func(p *pair, id string) {
			p.writeNew("identity/group", obj{"policies": "admin", "member_group_ids": id})
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			team := p.writeOld("identity/group", obj{}).Text("data.id")
			p.copyExactly()
			change(p, team)
			amy := p.writeOld("identity/entity", obj{}).Text("data.id")
			p.writeOld("identity/group/id/"+team, obj{"member_entity_ids": amy})
			wantMention(t, p.copy().Unaccepted(), "restriction")
			p.Get(root, entities+amy).Is("data.disabled", true)
		})
	}
}

func TestKeptEntityGetsNoNewAlias(t *testing.T) {
	p := newBobPair(t)
	amy := p.writeOld("identity/entity", obj{}).Text("data.id")
	p.copyExactly()
	p.writeNew(entities+amy, obj{"policies": "admin"})
	accessor := p.old.Get(root, "sys/auth/people").Text("data.accessor")
	alias := p.writeOld("identity/entity-alias", obj{"name": "amy", "mount_accessor": accessor, "canonical_id": amy})
	p.wantDifferences(p.copy(), "restriction "+entities+amy)
	p.Get(root, "identity/entity-alias/id/"+alias.Text("data.id")).Want(404)
}

func TestKeptLoginConfigurationGetsNoNewGroup(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/auth/ldap", obj{"type": "ldap"})
	p.writeOld("auth/ldap/config", obj{"url": "ldaps://127.0.0.1:1"})
	p.copyExactly()
	p.writeNew("auth/ldap/config", obj{"url": "ldaps://127.0.0.1:2"})
	p.writeOld("auth/ldap/groups/admins", obj{"policies": "admin"})
	p.wantDifferences(p.copy(), "kept auth/ldap/config", "restriction auth/ldap/groups/admins")
	p.Get(root, "auth/ldap/groups/admins").Want(404)
}

func TestDenyInConflictWithholdsOtherGrants(t *testing.T) {
	const other = "sys/policies/acl/other"
	p := newBobPair(t)
	p.writeOld(appPolicy, obj{"policy": readAuth})
	p.writeOld(other, obj{"policy": readAuth})
	p.writeOld(bobsUser, obj{"token_policies": "app,other"})
	p.copyExactly()
	p.writeNew(appPolicy, obj{"policy": "# edited\n" + readAuth})
	p.writeOld(appPolicy, obj{"policy": readAuth + denyBase})
	p.writeOld(other, obj{"policy": readAuth + readAll})
	p.wantDifferences(p.copy(), "conflict "+appPolicy, "restriction "+other)
	p.Get(root, other).Is("data.policy", readAuth)
}

func TestNoPolicyGainsAWiderRoleOfGrove(t *testing.T) {
	for role, c := range map[string]struct {
		route         string
		narrow, wider obj
	}{
		"auth/token/roles/r": {"auth/token/create/r", obj{"allowed_policies": "a"}, obj{"allowed_policies": "a,admin"}},
		"auth/apps/role/r":   {"auth/apps/role/+/secret-id", obj{"token_policies": "a"}, obj{"token_policies": "admin"}},
		"pki/roles/r":        {"pki/issue/*", obj{"allowed_domains": "a.example"}, obj{"allow_any_name": true}},
	} {
		t.Run(role, func(t *testing.T) {
			const earlier = "sys/policies/acl/earlier"
			text := obj{"policy": `path "` + c.route + `" { capabilities = ["update"] }`}
			p := newPair(t)
			p.writeOld("sys/auth/apps", obj{"type": "approle"})
			p.writeOld("sys/mounts/pki", obj{"type": "pki"})
			p.writeOld(role, c.wider)
			p.writeOld(earlier, text)
			p.copyExactly()
			p.writeOld(role, c.narrow) // a change of the old server alone stops nothing
			p.writeOld("auth/token/roles/first", obj{"allowed_policies": "earlier"})
			p.copyExactly()

			p.writeNew(role, c.wider)
			p.writeOld(appPolicy, text)
			p.writeOld("auth/token/roles/second", obj{"allowed_policies": "earlier"})
			p.wantDifferences(p.copy(), "kept "+role, "restriction "+appPolicy, "restriction auth/token/roles/second")
			p.Get(root, appPolicy).Want(404)
			p.wantDifferences(p.run(acceptRestrictions), "kept "+role)
			p.wantEqual(appPolicy, "data.policy")
		})
	}
}

func TestNoPolicyGainsAWiderPluginRoleOfGrove(t *testing.T) {
	p := newPair(t)
	present := p.withPlugins(map[string]obj{"own/roles/a": {"tags": "monitoring"}})
	p.Apply(registration(catalog.Secret, "custom", ""))
	p.copyExactly()
	present.objects["own/roles/a"]["tags"] = "administrator"
	p.writeOld(appPolicy, obj{"policy": `path "own/*" { capabilities = ["read"] }`})
	p.wantDifferences(p.copy(), "kept own/roles/a", "restriction "+appPolicy)
	p.Get(root, appPolicy).Want(404)
}

func templatedPolicy(value string) obj {
	return obj{"policy": `path "kv/{{identity.` + value + `}}/*" { capabilities = ["read"] }`}
}

func TestNoTemplateGainsAValueOfGrove(t *testing.T) {
	for value, c := range map[string]struct {
		kind   string
		change obj
	}{
		"entity.name":                      {"entity", obj{"name": "admin"}},
		"entity.metadata.team":             {"entity", obj{"metadata": obj{"team": "admin"}}},
		"groups.names.staff.metadata.team": {"group", obj{"metadata": obj{"team": "admin"}}},
	} {
		t.Run(value, func(t *testing.T) {
			const earlier, unrelated = "sys/policies/acl/earlier", "sys/policies/acl/unrelated"
			p := newPair(t)
			created := p.writeOld("identity/"+c.kind, obj{"name": "staff", "metadata": obj{"team": "shop"}})
			kept := "identity/" + c.kind + "/id/" + created.Text("data.id")
			p.writeOld(earlier, templatedPolicy(value))
			p.copyExactly()
			p.writeNew(kept, c.change)
			p.writeOld(appPolicy, templatedPolicy(value))
			p.writeOld(unrelated, templatedPolicy("entity.metadata.site"))
			p.writeOld("auth/token/roles/r", obj{"allowed_policies": "earlier"})
			p.wantDifferences(p.copy(), "kept "+kept, "restriction "+appPolicy, "restriction auth/token/roles/r")
			p.Get(root, appPolicy).Want(404)
			p.wantDifferences(p.run(acceptRestrictions), "kept "+kept)
		})
	}
}

func TestNoValueGainsATemplateOfGrove(t *testing.T) {
	p := newPair(t)
	p.writeOld(appPolicy, obj{"policy": readAuth})
	amy := entities + p.writeOld("identity/entity", obj{"policies": "app", "metadata": obj{"team": "shop"}}).Text("data.id")
	p.copyExactly()
	p.writeNew(appPolicy, templatedPolicy("entity.metadata.team"))
	p.writeOld(amy, obj{"metadata": obj{"team": "admin"}})
	p.wantDifferences(p.copy(), "kept "+appPolicy, "restriction "+amy)
	p.Get(root, amy).Is("data.metadata.team", "shop")
}
