package mounts_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/wire"
)

func TestEveryLoginMethodWarnsAboutItsPolicies(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	cases := loginCases(s)
	mappings := map[string][]struct{ path, field string }{
		"ldap":     {{"groups/g", "policies"}, {"users/u", "policies"}},
		"github":   {{"map/teams/t", "value"}, {"map/users/u", "value"}},
		"approle":  {{"role/r/policies", "token_policies"}, {"role/old", "policies"}},
		"userpass": {{"users/bob/policies", "token_policies"}},
	}
	post := func(path string, body obj) *apitest.Response {
		a := s.Post(rootID, path, body)
		a.Header[wire.WarningHeader] = slices.DeleteFunc(a.Header[wire.WarningHeader], func(text string) bool {
			// The directory of the test has no TLS, and its AWS logins sign no server ID.
			return strings.Contains(text, "in clear text") || strings.Contains(text, "no iam_server_id_header_value")
		})
		return a
	}
	check := func(mount, path, field string, body obj) {
		t.Helper()
		s.Put(rootID, "sys/policies/acl/deploy", obj{"policy": `path "a" { capabilities = ["read"] }`}).Want(204)
		post(mount+"/"+path, apitest.Merged(body, obj{field: "deploy,Delpoy"})).Advises(`Policy "delpoy" does not exist`)
		post(mount+"/"+path, apitest.Merged(body, obj{field: " Deploy,default"})).Advises()
		s.Delete(rootID, "sys/policies/acl/deploy").Want(204).Advises(`"deploy" was in use`, `of "`+mount+`"`)
		post(mount+"/"+path, apitest.Merged(body, obj{field: "default"})).Advises()
	}
	for kind := range registry.Methods() {
		s.Post(rootID, "sys/auth/"+kind, obj{"type": kind}).Want(204)
		for _, set := range cases[kind].set {
			post("auth/"+kind+"/"+set.path, set.body).Advises()
		}
		set := cases[kind].set[0]
		if kind == "jwt" || kind == "oidc" || kind == "kubernetes" || kind == "aws" {
			set = cases[kind].set[1]
		}
		check("auth/"+kind, set.path, "token_policies", apitest.Merged(obj{}, set.body))
		for _, m := range mappings[kind] {
			check("auth/"+kind, m.path, m.field, obj{})
		}
	}
}
