package httpapi_test

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestConstraintsJudgeUsedValues sends each body to the route and to the tester, which must agree.
func TestConstraintsJudgeUsedValues(t *testing.T) {
	t.Parallel()
	const (
		create, withRole = "auth/token/create", "auth/token/create/both"
		user, newUser    = "auth/userpass/users/bob", "auth/userpass/users/new"
	)
	blanks := func(name string) (all []obj) {
		for _, v := range (arr{nil, "", " ", "\t", "\u00a0", arr{}, arr{""}, arr{" ", nil}, obj{}}) {
			all = append(all, obj{name: v})
		}
		return all
	}
	for _, tt := range []struct {
		name, path, constraints string
		allowed, refused        []obj
	}{
		{"required and blank", withRole, `required_parameters = ["policies"] allowed_parameters = { policies = ["reader"] }`,
			[]obj{{"policies": "reader"}, {"policies": arr{" Reader "}}}, append(blanks("policies"), obj{"policies": ","})},
		{"required without values", withRole, `required_parameters = ["policies"]`, []obj{{"policies": "admin"}}, blanks("policies")},
		{"a required duration", create, `required_parameters = ["ttl"]`,
			[]obj{{"ttl": 60}, {"ttl": "1m", "lease": ""}}, []obj{{"ttl": ""}, {"ttl": nil}, {"ttl": 0}, {"ttl": "0s"}, {"ttl": false}}},
		{"a required limit", create, `required_parameters = ["num_uses"]`, []obj{{"num_uses": 1}}, []obj{{"num_uses": 0}, {"num_uses": ""}}},
		{"a required budget", create, `required_parameters = ["budget_requests"]`, []obj{{"budget_requests": 5}}, []obj{{"budget_requests": 0}}},
		{"types of tokens", user, `denied_parameters = { token_type = ["batch"] }`, []obj{{"token_type": "service"}}, []obj{{"token_type": "default-batch"}}},
		{"a listed blank", create, `required_parameters = ["display_name"] allowed_parameters = { display_name = ["", "ci"] }`,
			[]obj{{"display_name": ""}, {"display_name": "ci"}}, []obj{{}, {"display_name": "ci,ci"}}},
		{"optional and blank", create, `allowed_parameters = { display_name = ["ci"], ttl = ["5m"] }`, []obj{{}, {"display_name": "", "ttl": ""}}, nil},
		{"durations", create, `denied_parameters = { ttl = ["24h"] }`, []obj{{"ttl": "1h"}},
			[]obj{{"ttl": 86400}, {"ttl": "1d"}, {"ttl": "1440m"}, {"ttl": "8.64e4"}, {"lease": "24h"}, {"ttl": "", "lease": "1d"}}},
		{"a denied synonym", create, `denied_parameters = { ttl = [] }`, []obj{{"lease": ""}}, []obj{{"lease": "1h"}}},
		{"an allowed synonym", create, `allowed_parameters = { ttl = ["5m"], "*" = [] }`, []obj{{"lease": "5m"}}, []obj{{"lease": "1h"}}},
		{"numbers", create, `denied_parameters = { num_uses = [8] }`, []obj{{"num_uses": "10"}}, []obj{{"num_uses": "0x8"}, {"num_uses": "010"}}},
		{"flags", create, `denied_parameters = { renewable = ["false"] }`, []obj{{"renewable": "1"}},
			[]obj{{"renewable": 0}, {"renewable": "F"}, {"renewable": ""}, {"renewable": nil}}},
		{"pairs", create, `denied_parameters = { meta = ["team=ops", { tier = "gold" }] }`, []obj{{"meta": obj{"team": "dev"}}},
			[]obj{{"meta": obj{"team": "ops", "a": "b"}}, {"meta": arr{obj{"team": "ops"}}}, {"meta": "tier=gold"}}},
		{"display names", create, `denied_parameters = { display_name = ["prod-db", "root-*"] }`, []obj{{"display_name": "prod"}},
			[]obj{{"display_name": "prod db"}, {"display_name": "prod_db!"}, {"display_name": "root.1"}}},
		{"surrounding space", withRole, `denied_parameters = { entity_alias = ["ops"] }`, nil, []obj{{"entity_alias": " Ops "}}},
		{"addresses", create, `denied_parameters = { bound_cidrs = ["0.0.0.0/0"] }`, []obj{{"bound_cidrs": "10.0.0.0/8"}}, []obj{{"bound_cidrs": "1.2.3.4/0"}}},
		{"a glob covers one element", user, `allowed_parameters = { token_policies = ["team-*"] }`,
			[]obj{{"token_policies": "team-a, Team-b"}, {"token_policies": arr{}}}, []obj{{"token_policies": "team-a,admin"}}},
		{"deprecated names", user, `denied_parameters = { token_policies = ["admin"], token_bound_cidrs = [] }`,
			[]obj{{"policies": "reader"}}, []obj{{"policies": "Admin"}, {"bound_cidrs": ""}}},
		{"the name with precedence", user, `required_parameters = ["ttl"]`, []obj{{"ttl": "1h"}}, []obj{{"ttl": "1h", "token_ttl": 0}}},
		{"a blank erases a limit", user, `allowed_parameters = { token_bound_cidrs = ["10.0.0.0/8"] }`,
			[]obj{{}, {"token_bound_cidrs": "10.0.0.0/8"}}, []obj{{"token_bound_cidrs": ""}, {"token_bound_cidrs": arr{}}}},
		{"a variable of a mount's path", "auth/userpass/users/BOB", `denied_parameters = { username = ["bob"] }`, nil, []obj{{}, {"username": "amy"}}},
		{"a variable of the path", withRole, `allowed_parameters = { role_name = ["other"], "*" = [] }`, nil, []obj{{}, {"role_name": "other"}}},
		{"a variable is not sent", user, `denied_parameters = { username = [] }`, []obj{{}}, nil},
		{"types of mounts", "sys/mounts/new", `denied_parameters = { type = ["kv"] }`, nil,
			[]obj{{"type": "kv-v2"}, {"type": "generic"}, {"type": "plugin", "config": obj{"plugin_name": "kv"}}}},
		{"the policies of a role are allowed", withRole, `allowed_parameters = { policies = ["reader"] }`, []obj{{"policies": "reader"}}, []obj{{}, {"policies": arr{}}}},
		{"the policies of a role are denied", withRole, `denied_parameters = { policies = ["admin"] }`, []obj{{"policies": "reader"}}, []obj{{}, {"policies": ""}}},
		{"defaults that pass", withRole, `allowed_parameters = { policies = ["reader", "admin"], num_uses = [1], type = ["service"] }`, []obj{{}}, nil},
		{"defaults of a token", create, `denied_parameters = { renewable = [true], num_uses = [0] }`,
			[]obj{{"renewable": false, "num_uses": 1}}, []obj{{"renewable": false}, {"num_uses": 1}}},
		{"defaults of an object", newUser, `denied_parameters = { token_ttl = [0] }`, []obj{{"password": "long enough", "ttl": "1h"}}, []obj{{"password": "long enough"}}},
		{"an update has no defaults", user, `denied_parameters = { token_ttl = [0] }`, []obj{{}}, []obj{{"ttl": "0s"}}},
		{"only dry runs", "auth/token/revoke-self", `allowed_parameters = { dry_run = [true] }`, []obj{{"dry_run": true}}, []obj{{"dry_run": false}, {}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := apitest.NewServer(t, apitest.AllEngines)
			s.RaiseClusterVersion()
			s.Post(apitest.RootID, "sys/auth/userpass", obj{"type": "userpass"}).Want(204)
			s.Post(apitest.RootID, user, obj{"password": "long enough"}).Want(204)
			s.Post(apitest.RootID, "auth/token/roles/both", obj{"allowed_policies": "reader,admin", "token_no_default_policy": true}).Want(204)
			id := s.TokenWithPolicy(fmt.Sprintf(`path %q { capabilities = ["create", "update"] %s }`, tt.path, tt.constraints))
			capability := map[bool]string{true: "create", false: "update"}[tt.path == newUser]
			explain := func(body obj) *apitest.Response {
				return s.Post(apitest.RootID, "sys/grove/explain", obj{"token": id, "path": tt.path, "capability": capability, "parameters": body})
			}
			for _, body := range tt.refused {
				explain(body).Is("data.reason", "parameters")
				if got := s.Post(id, tt.path, body).Status; got != 403 {
					t.Errorf("%#v: got the status %d, want 403", body, got)
				}
			}
			for _, body := range tt.allowed {
				explain(body).Is("data.allowed", true)
				if got := s.Post(id, tt.path, body).Status; got >= 300 {
					t.Errorf("%#v: got the status %d, want a success", body, got)
				}
			}
		})
	}
}

func TestConstraintsJudgeQueries(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(apitest.RootID, "sys/mounts/kv", obj{"type": "kv-v2"}).Want(204)
	s.Post(apitest.RootID, "kv/data/a/b", obj{"data": obj{"k": "old"}}).Want(200)
	s.Post(apitest.RootID, "kv/data/a/b", obj{"data": obj{"k": "new"}}).Want(200)
	id := s.TokenWithPolicy(`path "kv/data/*" { capabilities = ["read"] denied_parameters = { version = ["1"] } }
		path "kv/metadata/*" { capabilities = ["list"] denied_parameters = { recursive = [true] } }`)
	s.Get(id, "kv/data/a/b?version=2").Want(200)
	s.Get(id, "kv/data/a/b?version=0x1").Want(403)
	s.List(id, "kv/metadata/?limit=5").Want(200)
	s.List(id, "kv/metadata/?recursive=1").Want(403)
}

func TestUpgradedClusterJudgesDefaultsAfterTheSwitch(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Apply(&fsm.SetClusterVersion{Version: fsm.SwitchesVersion - 1})
	s.RaiseClusterVersion()
	id := s.TokenWithPolicy(`path "auth/token/create" { capabilities = ["update"] denied_parameters = { renewable = [true] } }`)
	s.Post(id, "auth/token/create", obj{}).Want(200)
	const path = "sys/grove/switches/parameter-defaults"
	s.Get(apitest.RootID, path+"/affected").Is("data.count", 1.0)
	s.Post(apitest.RootID, path, obj{"enforce": true}).Want(204)
	s.Post(id, "auth/token/create", obj{}).Want(403)
}

func TestConstraintsJudgeTheMetadataOfASecretID(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/auth/approle", obj{"type": "approle"}).Want(204)
	s.Post(rootID, "auth/approle/role/x", nil)
	const path = "auth/approle/role/x/secret-id"
	for constraint, refused := range map[string][]string{
		`allowed_parameters = { metadata = ["tenant=a*"] }`: {"tenant=a1,tenant=b"},
		`denied_parameters = { metadata = ["tenant=b"] }`:   {`{"tenant":"b"}`, `{"tenant":"\u0062"}`, "eyJ0ZW5hbnQiOiJiIn0=", "a=1, tenant = b"},
		`required_parameters = ["metadata"]`:                {"{}", ","},
	} {
		issuer := s.TokenWithPolicy(stanzas(path + " update " + constraint))
		s.Post(issuer, path, obj{"metadata": "tenant=a1"}).Want(200)
		for _, metadata := range refused {
			s.Post(issuer, path, obj{"metadata": metadata}).Want(403)
		}
	}
}
