package migrate_test

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/migrate"
)

func inNamespace(c *client.Client, path string) *client.Client {
	c = c.Preparatory()
	c.SetHeader("X-Vault-Namespace", path)
	return c
}

func TestReferencesAcrossNamespacesAreDifferences(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/namespaces/shop", nil)
	p.writeOld("shop/sys/auth/userpass", obj{"type": "userpass"})
	accessor := p.old.Get(root, "shop/sys/auth/userpass").Text("data.accessor")
	entity := p.writeOld("shop/identity/entity", obj{"name": "amy"}).Text("data.id")
	group := p.writeOld("shop/identity/group", obj{"name": "ops", "member_entity_ids": entity}).Text("data.id")
	p.copyExactly()

	var want []string
	refer := func(path, field string, value any) {
		p.set(path, field, value)
		want = append(want, "restriction "+path)
	}
	create := func(kind string) string {
		return "identity/" + kind + "/id/" + p.writeOld("identity/"+kind, obj{"name": fmt.Sprint("n", len(want))}).Text("data.id")
	}
	refer(create("group"), "member_entity_ids", []string{entity})
	refer(create("group"), "member_group_ids", []string{group})
	refer(create("group"), "parent_group_ids", []string{group})
	refer(create("entity"), "direct_group_ids", []string{group})
	refer(create("entity"), "aliases", []obj{{"name": "amy", "mount_accessor": accessor}})
	method := p.writeOld("identity/mfa/method/totp", obj{"issuer": "old"}).Text("data.method_id")
	for field, target := range map[string]string{
		"identity_entity_ids": entity, "identity_group_ids": group, "auth_method_accessors": accessor,
	} {
		path := "identity/mfa/login-enforcement/" + field
		p.writeOld(path, obj{"mfa_method_ids": method, "auth_method_types": "ldap"})
		refer(path, field, []string{target})
	}
	for name, selector := range map[string]string{"alias": "entity.aliases." + accessor, "group": "groups.ids." + group} {
		path := "sys/policies/acl/" + name
		p.writeOld(path, obj{"policy": `path "kv/{{identity.` + selector + `.name}}" { capabilities = ["deny"] }`})
		want = append(want, "restriction "+path)
	}
	p.set("identity/entity-alias/id", "key_info", obj{"a": obj{"canonical_id": entity}})
	want = append(want, "restriction identity/entity-alias/id/a")

	for _, r := range []*migrate.Report{p.copy(), p.verify()} {
		r.Differences = slices.DeleteFunc(r.Differences, func(d migrate.Difference) bool { return d.Kind != migrate.Restriction })
		p.wantDifferences(r, want...)
	}
}

func TestRestrictionsOfAncestorsAreDifferences(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/namespaces/shop", nil)
	p.writeOld("sys/quotas/lease-count/all", obj{"max_leases": 100})
	p.writeOld("sys/quotas/lease-count/own", obj{"max_leases": 100, "path": "auth/token"})
	p.config.Old = inNamespace(p.config.Old, "shop")
	p.wantDifferences(p.plan(), "restriction sys/quotas/lease-count/all")
}

func TestSourceOfATeamIsNotAdopted(t *testing.T) {
	const adoption, inventory = "sys/grove/migration/adoption", "sys/grove/migration/inventory"
	p := newPair(t)
	old := httptest.NewServer(p.old.Handler)
	defer old.Close()
	start := obj{"address": old.URL, "duration": "1h",
		"token": p.old.TokenWithPolicy(`path "auth/token/*" { capabilities = ["update"] }`, obj{"ttl": "5h"})}
	lookUpNewToken := func(status int) {
		t.Helper()
		id := p.writeOld("auth/token/create-orphan", obj{"policies": "default", "ttl": "1h"}).Text("auth.client_token")
		p.Get(id, "auth/token/lookup-self").Want(status)
	}
	p.writeOld("sys/namespaces/dev", nil)
	p.copy()
	p.Post(root, adoption, start).Want(204) // the root of a copied tree is no team
	lookUpNewToken(200)

	p.Call("DELETE", root, "sys/namespaces/dev", nil)
	p.old.Call("DELETE", root, "sys/namespaces/dev", nil)
	p.Post(root, "sys/namespaces/shop", nil)
	p.config.New = inNamespace(p.config.New, "shop")
	p.copy()
	lookUpNewToken(403)
	p.Post(root, adoption, start).Refused(400, "copied into the namespace shop/")

	mark := "sys/grove/migration/source/" + p.old.Get(root, "sys/auth/token").Text("data.accessor")
	p.Post(root, inventory, obj{"names": obj{mark: ""}}).Want(204) // as release 0.8.0 leaves it
	p.Post(root, adoption, start).Refused(400, "copied into the namespace shop/")

	p.copy()
	p.Post(root, inventory, obj{"names": obj{"shop/sys/policies/acl/default": "a-later-source"}}).Want(204)
	p.Post(root, adoption, start).Refused(400, "copied into the namespace shop/")
}
