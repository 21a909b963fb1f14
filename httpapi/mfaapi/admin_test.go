package mfaapi_test

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/totptest"
)

func TestUnfinishedUpgradeProposesNothing(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Post(root, totpPath, obj{"issuer": "shop"}).Refused(400, "finish the upgrade")
	s.Delete(root, "identity/mfa/login-enforcement/a").Refused(400, "finish the upgrade")
	if len(s.Store.Log) > 0 {
		t.Errorf("got the commands %v, want none", s.Store.Log)
	}
}

func TestInvalidMethods(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	for field, values := range map[string][]any{
		"issuer": {"", "a:b", strings.Repeat("x", 129)}, "method_name": {"a:b", "a,b", " a"}, "algorithm": {"MD5", "sha1"}, "digits": {0, 7},
		"skew": {-1, 2}, "period": {0, "25h"}, "key_size": {0, 1 << 30}, "qr_size": {-1, 1 << 20}, "max_validation_attempts": {-1, 1001},
	} {
		for _, value := range values {
			g.Post(root, totpPath, apitest.Merged(obj{"issuer": "shop"}, obj{field: value})).Refused(400, field)
		}
	}
	g.Post(root, totpPath+"/"+g.addMethod("other"), obj{"issuer": "shop", "method_name": "app"}).Refused(400, "already exists")
	g.Post(root, totpPath+"/app", obj{"issuer": "shop"}).Refused(404, "no MFA method has this ID")
	g.Delete(root, totpPath+"/app").Refused(400, g.method)
	g.Delete(root, totpPath+"/"+g.method).Refused(400, `"staff" uses this method`)
}

func TestChangedMethodKeepsItsSecrets(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	if id := g.addMethod("app", obj{"digits": 8, "period": 60}); id != g.method {
		t.Errorf("got the method %s, want %s updated", id, g.method)
	}
	g.wantToken(g.validate(g.begin(), g.code()))
}

func TestInvalidEnforcements(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	const path = "identity/mfa/login-enforcement/new"
	g.Post(root, path, obj{"auth_method_types": "userpass"}).Refused(400, "mfa_method_ids")
	g.Post(root, path, obj{"mfa_method_ids": "app", "auth_method_types": "userpass"}).Refused(400, "no MFA method has the ID")
	g.Post(root, path, obj{"mfa_method_ids": g.method}).Refused(400, "must have an entry")
	for _, list := range []string{"auth_method_accessors", "auth_method_types", "identity_group_ids", "identity_entity_ids"} {
		g.Post(root, path, obj{"mfa_method_ids": g.method, list: "typo"}).Refused(400, list+`: "typo" is invalid`)
	}
	g.Get(root, path).Want(404)
}

func TestOwnSecretIsNeverReplaced(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	g.Put(root, "sys/policies/acl/enroll", obj{"policy": `
		path "identity/mfa/method/totp/generate" { capabilities = ["update"] }
		path "identity/mfa/self" { capabilities = ["read"] }`}).Want(204)
	g.Post(root, "auth/up/users/bob/policies", obj{"token_policies": "enroll"})
	bob := g.validate(g.begin(), g.code()).Want(200).Text("auth.client_token")
	generate := func() *apitest.Response { return g.Post(bob, totpPath+"/generate", obj{"method_id": "app"}).Want(200) }
	generate().Is("data", nil)
	g.Get(bob, "identity/mfa/self").Want(200).Is("data.entity_id", g.entity)
	g.Get(root, "identity/mfa/self").Refused(400, "no entity")

	g.admin("admin-destroy")
	g.Store.BeforePropose = func() { g.app = totptest.Scan(t, generate().Text("data.url")) }
	generate().Is("data", nil)
	g.wantToken(g.validate(g.begin(), g.code()))
}

func TestSecretsFollowTheirEntity(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	list := func() *apitest.Response { return g.List(root, totpPath+"/"+g.method+"/entities") }
	target := g.Post(root, "identity/entity", obj{}).Want(200).Text("data.id")
	targetApp := g.enroll(g.method, target)
	merge := obj{"to_entity_id": target, "from_entity_ids": g.entity}
	g.Post(root, "identity/entity/merge", merge).Refused(400, "conflicting MFA secrets")
	g.Post(root, "identity/entity/merge", apitest.Merged(merge, obj{"force": true})).Want(204)
	list().Want(200).Is("data.keys", []string{target})
	g.wantToken(g.validate(g.begin(), targetApp.Code(g.Clock)))
	g.Delete(root, "identity/entity/id/"+target).Want(204)
	list().Want(404)
	if err := g.Store.Leader.Check(); err != nil {
		t.Error(err)
	}
}
