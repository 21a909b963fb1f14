package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

func rule(pattern, capabilities string) string {
	return fmt.Sprintf("path %q { capabilities = [\"%s\"] }\n", pattern, strings.ReplaceAll(capabilities, ",", `", "`))
}

// wantCapabilities checks the capabilities of a token on paths, both by token and by accessor.
func (u user) wantCapabilities(tk issued, want map[string]string) {
	u.Helper()
	paths := slices.Sorted(maps.Keys(want))
	for _, r := range []*reply{
		u.post("sys/capabilities", obj{"token": tk.id, "paths": paths}).want(200),
		u.post("sys/capabilities-accessor", obj{"accessor": tk.accessor, "paths": paths}).want(200),
	} {
		data, _ := r.body["data"].(obj)
		for p, w := range want {
			if got := strings.Trim(fmt.Sprint(data[p]), "[]"); got != strings.ReplaceAll(w, ",", " ") {
				u.Errorf("%s: %s: %s, want %s", r.what, p, got, w)
			}
		}
	}
}

func TestRulesAreMerged(t *testing.T) {
	u := root(t)
	read, update, deny := u.policy(rule("kv/a", "read")), u.policy(rule("kv/a", "update")), u.policy(rule("kv/a", "deny"))
	for _, tt := range []struct {
		policies []string
		want     string
	}{
		{[]string{read, update}, "read,update"},
		{[]string{read, u.policy(rule("kv/a", "sudo,update,create,delete,list,patch,subscribe"))}, "create,delete,list,patch,read,subscribe,sudo,update"},
		{[]string{read, update, deny}, "deny"},
		{[]string{deny, read}, "deny"},
		{[]string{u.name("missing"), read}, "read"},
		{[]string{u.name("missing")}, "deny"},
	} {
		tk := u.child(obj{"policies": tt.policies, "no_default_policy": true})
		u.wantCapabilities(tk, map[string]string{"kv/a": tt.want, "kv/b": "deny"})
	}
	tk := u.child(obj{"policies": []string{read}, "no_default_policy": true})
	u.wantCapabilities(tk, map[string]string{"kv/a": "read"})
	u.post("sys/policies/acl/"+read, obj{"policy": rule("kv/a", "list")}).want(204)
	u.wantCapabilities(tk, map[string]string{"kv/a": "list"})
	u.remove("sys/policies/acl/" + read).want(204)
	u.wantCapabilities(tk, map[string]string{"kv/a": "deny"})
}

// TestVerbsNeedTheirCapability tries every HTTP method with every capability on a token role.
func TestVerbsNeedTheirCapability(t *testing.T) {
	u := root(t)
	n := u.role(obj{})
	verbs := []struct {
		method, path, capability string
		status                   int
	}{
		{"GET", "auth/token/roles/" + n, "read", 200},
		{"POST", "auth/token/roles/" + n, "update", 204},
		{"PUT", "auth/token/roles/" + n, "update", 204},
		{"POST", "auth/token/roles/" + n + "-new", "create", 204},
		{"DELETE", "auth/token/roles/" + n + "-other", "delete", 204},
		{"LIST", "auth/token/roles", "list", 200},
		{"GET", "auth/token/roles?list=true", "list", 200},
	}
	u.Cleanup(func() { u.remove("auth/token/roles/" + n + "-new") })
	for _, granted := range []string{"create", "read", "update", "delete", "list", "patch", "sudo", "subscribe"} {
		tk := u.tokenWithPolicy(rule("auth/token/roles*", granted))
		for _, v := range verbs {
			r := u.as(tk.id).do(v.method, v.path, body(v.method))
			if v.capability == granted {
				r.want(v.status)
				u.remove("auth/token/roles/" + n + "-new").want(204)
			} else {
				r.refused(403, "permission denied")
			}
		}
	}
}

func body(method string) any {
	if method == "POST" || method == "PUT" {
		return obj{}
	}
	return nil
}

// TestListRules checks that a rule for a folder applies with or without the trailing slash.
func TestListRules(t *testing.T) {
	u := root(t)
	u.role(obj{})
	for text, want := range map[string]int{
		rule("auth/token/roles", "list"):                                              200,
		rule("auth/token/roles/", "list"):                                             200,
		rule("auth/token/roles/*", "list"):                                            200,
		rule("auth/token/+", "list"):                                                  200,
		rule("auth/+/roles/", "list"):                                                 200,
		rule("auth/token/roles", "read"):                                              403,
		rule("auth/token/role", "list"):                                               403,
		rule("auth/token/roles/", "read") + rule("auth/token/roles", "list"):          403,
		rule("auth/token/*", "list") + rule("auth/token/roles/*", "deny"):             403,
		rule("auth/*", "deny") + rule("auth/token/roles", "list"):                     200,
		`path "auth/token/roles" { policy = "read" }`:                                 200,
		`{"path": {"auth/token/roles": {"capabilities": ["list"]}}}`:                  200,
		`{"path": [{"auth/token/roles": {"policy": "deny"}}, {"x": {"policy": ""}}]}`: 403,
	} {
		tk := u.tokenWithPolicy(text)
		for _, path := range []string{"auth/token/roles", "auth/token/roles/"} {
			if r := u.as(tk.id).list(path); r.status != want {
				t.Errorf("%s with %s: status %d, want %d", r.what, text, r.status, want)
			}
		}
	}
}

func TestSudo(t *testing.T) {
	u := root(t)
	victim := u.child(nil)
	tests := []struct {
		name, method, path string
		body               any
		status             int
	}{
		{"accessors", "LIST", "auth/token/accessors", nil, 200},
		{"revoke-orphan", "POST", "auth/token/revoke-orphan", obj{"token": "hvs.none"}, 400},
		{"revoke-prefix", "PUT", "sys/leases/revoke-prefix/auth/token/create/" + u.name("none"), nil, 200},
		{"revoke-force", "PUT", "sys/leases/revoke-force/auth/token/create/" + u.name("none"), nil, 200},
		{"leases", "LIST", "sys/leases/lookup/auth/token/create/" + u.name("none"), nil, 404},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			u := user{t, u.token}
			for caps, status := range map[string]int{
				"create,read,update,delete,list": 403,
				"sudo":                           403,
				"update,list,sudo":               tt.status,
			} {
				for _, pattern := range []string{tt.path + "*", "*"} {
					tk := u.tokenWithPolicy(rule(pattern, caps))
					u.as(tk.id).do(tt.method, tt.path, tt.body).want(status)
				}
			}
		})
	}
	u.wantAlive(victim)
}

// TestParameters checks allowed, denied and required parameters.
func TestParameters(t *testing.T) {
	u := root(t)
	tests := []struct {
		name, rules string
		yes, no     []obj
	}{
		{"allowed", `allowed_parameters = { "TTL" = ["5m", "1*"] "display_name" = [] "renewable" = [true] }`,
			[]obj{{}, {"ttl": "5m"}, {"ttl": "10m"}, {"display_name": "any"}, {"renewable": true}},
			[]obj{{"ttl": "20m"}, {"ttl": "5m", "meta": obj{}}, {"num_uses": 2}, {"renewable": false}, {"renewable": "true"}}},
		{"allowed and the rest", `allowed_parameters = { "ttl" = ["5m"] "*" = [] }`,
			[]obj{{"ttl": "5m", "display_name": "any"}}, []obj{{"ttl": "6m"}}},
		{"denied", `denied_parameters = { "ttl" = [] "display_name" = ["bad*", "*evil"] }`,
			[]obj{{}, {"display_name": "good"}}, []obj{{"ttl": "5m"}, {"TTL": "5m"}, {"display_name": "bad one"}, {"display_name": "more evil"}}},
		{"all denied", `denied_parameters = { "*" = [] }`, []obj{{}}, []obj{{"ttl": "5m"}}},
		{"allowed and denied", `allowed_parameters = { "ttl" = ["1*"] "display_name" = [] } denied_parameters = { "display_name" = ["bad*"] }`,
			[]obj{{"ttl": "10m", "display_name": "good"}}, []obj{{"ttl": "20m"}, {"display_name": "bad one"}, {"num_uses": 2}}},
		{"required", `required_parameters = ["ttl"]`, []obj{{"ttl": "5m"}}, []obj{{}, {"display_name": "x"}}},
		{"lists", `denied_parameters = { "policies" = ["admin*"] }`,
			[]obj{{"policies": []string{"default"}}, {"policies": "default"}},
			[]obj{{"policies": []string{"default", "admin"}}, {"policies": "default,admins"}, {"policies": "Admin"}}},
		{"wrapping", `min_wrapping_ttl = "1m"`, nil, []obj{{}, {"ttl": "5m"}}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			u := user{t, u.token}
			tk := u.child(obj{"ttl": "10m", "policies": []string{u.policy(`path "auth/token/create" { capabilities = ["update"] ` + tt.rules + ` }`)}})
			for _, b := range tt.yes {
				u.as(tk.id).post("auth/token/create", b).want(200)
			}
			for _, b := range tt.no {
				u.as(tk.id).post("auth/token/create", b).refused(403, "permission denied")
			}
		})
	}
}

func TestPolicyTexts(t *testing.T) {
	u := root(t)
	n := u.name("policy")
	u.Cleanup(func() { u.remove("sys/policies/acl/" + n) })
	for _, text := range []string{
		"path \"x\" {\r\n capabilities = [\"read\"]\r\n}", `path "ä/ö" { policy = "read" } # ü`, "{\"path\":{\"x\":{\"policy\":\"read\"}}}",
	} {
		u.post("sys/policies/acl/"+n, obj{"policy": text}).want(204)
		u.get("sys/policies/acl/"+n).want(200).is("data.policy", text)
	}
	const last = `path "x" {} # the last good one`
	u.post("sys/policies/acl/"+n, obj{"policy": last}).want(204)
	for text, want := range map[string]string{
		`path "x" { policy = "read" policy = "write" }`:                              "Each argument can only be defined once",
		`path "x" { nonsense = 1 more = 2 }`:                                         "2 errors occurred:\n\t* path \"x\": invalid key \"nonsense\" on line 1\n\t* path \"x\": invalid key \"more\" on line 1\n\n",
		`other = 1`:                                                                  "failed to parse policy: 1 error occurred:\n\t* invalid key \"other\" on line 1\n\n",
		`path "a/+*" { policy = "read" }`:                                            `failed to parse policy: path "a/+*": invalid use of wildcards ('+*' is forbidden)`,
		`path "a/{{x" { policy = "read" }`:                                           "unbalanced templating characters",
		`path "x" { min_wrapping_ttl = "2m" max_wrapping_ttl = "1m" }`:               "failed to parse policy: max_wrapping_ttl cannot be less than min_wrapping_ttl",
		`path "x" { max_wrapping_ttl = "soon" }`:                                     "error parsing max_wrapping_ttl",
		`path "x" { control_group = { ttl = "1h" } }`:                                "no control group factors provided",
		`path "x\xff" { policy = "read" }`:                                           "UTF-8",
		"a = " + strings.Repeat("[", 100_000):                                        "deeper",
		"#" + strings.Repeat("x", 1<<20):                                             "exceeds allowed length",
		`path "x" { capabilities = ["read"] allowed_parameters = { "a" = "text" } }`: "failed to parse policy",
	} {
		u.post("sys/policies/acl/"+n, obj{"policy": text}).refused(400, want)
	}
	u.get("sys/policies/acl/"+n).want(200).is("data.policy", last)
}

// TestPolicyWithoutEffect checks that an ineffective policy is accepted with a warning.
func TestPolicyWithoutEffect(t *testing.T) {
	u := root(t)
	n := u.name("policy")
	u.Cleanup(func() { u.remove("sys/policies/acl/" + n) })
	for _, text := range []string{"# only a comment", `path "kv/{{identity.entity.di}}" { capabilities = ["read"] }`, `path "v1/kv" { capabilities = ["read"] }`} {
		u.post("sys/policies/acl/"+n, obj{"policy": text}).want(200)
		u.get("sys/policies/acl/"+n).want(200).is("data.policy", text)
	}
}
