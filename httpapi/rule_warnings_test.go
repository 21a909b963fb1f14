package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// stanzas returns a policy for rules of the form "PATH CAPABILITY,CAPABILITY [CONSTRAINTS]".
func stanzas(rules ...string) string {
	var text strings.Builder
	for _, rule := range rules {
		parts := append(strings.SplitN(rule, " ", 3), "")
		fmt.Fprintf(&text, "path %q { capabilities = [\"%s\"] %s }\n", parts[0], strings.ReplaceAll(parts[1], ",", `", "`), parts[2])
	}
	return text.String()
}

func newServerWithMounts(t *testing.T) *apitest.Server {
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).Want(204)
	for path, kind := range map[string]string{"secret": "kv-v2", "teams/red": "kv-v2", "old": "kv"} {
		s.Post(rootID, "sys/mounts/"+path, obj{"type": kind}).Want(204)
	}
	return s
}

func wantWarning(t *testing.T, what string, got any, want string) {
	t.Helper()
	if list, _ := got.([]any); (want == "") != (len(list) == 0) || !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("%s: got %v, want %q", what, got, want)
	}
}

func TestRulesWithoutEffectAreReported(t *testing.T) {
	t.Parallel()
	s := newServerWithMounts(t)
	for text, want := range map[string]string{
		stanzas("secret/* read", "secret/ai/stripe deny"):                               "",
		stanzas("secret/ai/* deny"):                                                     "",
		stanzas("secret/ai* deny"):                                                      "",
		stanzas("secret/ai/+/key deny"):                                                 "",
		stanzas("secret/config/db deny"):                                                "",
		stanzas("secret/{{identity.entity.name}}/* read"):                               "KV version 2",
		stanzas("teams/red/prod deny"):                                                  "",
		stanzas("teams/* read", "teams/+/prod deny"):                                    "",
		stanzas("secret/* read,update", "secret/prod/* read"):                           "KV version 2",
		stanzas("secret/data/* list"):                                                   `"secret/metadata/*"`,
		stanzas("secret/data/prod/ deny"):                                               `"secret/data/prod/*"`,
		stanzas("old/* read", "old/data/prod deny"):                                     `"old/prod"`,
		stanzas("secret/* read", "secret/+/prod/* deny"):                                `the rule for "secret/*" has priority`,
		stanzas("secret/data/* read", "secret/+/prod deny"):                             `does not deny "secret/data/prod"`,
		stanzas("app/* read,update", "app/+/audit/* read"):                              "never decides",
		stanzas("auth/userpass/login/* deny"):                                           "needs no token",
		stanzas("sys/* update", "sys/policies/acl/admin deny"):                          `leaves "sys/policy/admin" open`,
		stanzas("sys/* update", "sys/policies/acl/admin deny", "sys/policy/admin deny"): "",
		stanzas("sys/grove/* update", "sys/grove/switches/* deny"):                      `leaves "sys/grove/delegation" open`,
		stanzas("sys/* update", "sys/policies/* deny"):                                  `leaves "sys/policy/`,
		stanzas("sys/* update", "sys/leases/* deny"):                                    `leaves "sys/revoke" open`,
		stanzas("sys/* update", "sys/auth/* deny"):                                      `leaves "sys/mounts/auth/`,
		stanzas("* update", "sys/* deny"):                                               "",
		stanzas("auth/token/role/admin deny"):                                           "no route has this path",
		stanzas("auth/token/roles/admin deny", "auth/token/roles/ deny", "auth/token/create* deny", "auth/token/create/ci deny"): "",
		stanzas("auth/token/* deny", "auth/token/accessors deny", "auth/token/lookup-self deny"):                                 "",
		stanzas("sys/health deny"):                                         "needs no token",
		stanzas(`secret/data/* update denied_parameters = { key = [] }`):   "keys of a secret are no parameters",
		stanzas(`secret/* update denied_parameters = { data = ["key"] }`):  "keys of a secret are no parameters",
		stanzas(`old/a read denied_parameters = { key = [] }`):             `parameter "key"`,
		stanzas(`old/* list required_parameters = ["limit"]`):              "do not apply to lists",
		stanzas(`auth/token/create update denied_parameters = { x = [] }`): `parameter "x"`,
		stanzas(`auth/token/create deny denied_parameters = { ttl = [] }`): "denies every request",
		stanzas(`app/form update denied_parameters = { a = [] }`):          "at a gateway",

		stanzas(`auth/token/create update denied_parameters = { policies = ["*"] }`):    "an empty list",
		stanzas(`auth/userpass/users/* read,update required_parameters = ["password"]`): "each read",

		stanzas("secret/* read", "secret/ deny"):                                                                 `"secret/*"`,
		stanzas("* read", "teams/red deny"):                                                                      `"teams/red/*"`,
		stanzas(`secret/data/a update allowed_parameters = { password = [] }`):                                   `lacks "data"`,
		stanzas(`auth/token/create update allowed_parameters = { meta = ["team=ops"] }`):                         "as an object",
		stanzas(`auth/token/create update required_parameters = ["ttl"] allowed_parameters = { policies = [] }`): `requires the parameter "ttl"`,

		acl.DefaultPolicyText: "",
		stanzas("secret/ deny", "secret/* deny", "old/ deny"):                                         "",
		stanzas("secret/* read", "secret/data/prod/* deny", "secret/ list", "secret/metadata list"):   "",
		stanzas("secret/a/* read", "secret/data/a/* read", "secret/a/b deny", "secret/data/a/b deny"): "",
		stanzas("secret/* deny", "secret/data/public/* read", "secret/+/docs/* read"):                 "",
		stanzas("secret/+/prod/* deny", "secret/data/prod/ci/* read"):                                 "",
		stanzas("secret/* read", "secret/+/prod deny"):                                                "",
		stanzas("secret/data/* read", "secret/+/prod/* deny", "secret/data/prod/* deny"):              "",
		stanzas("* read", "+/config deny", "sys/* deny", "auth/userpass/* deny", "later/a deny"):      "",
		stanzas(`old/* update denied_parameters = { key = [] }`, "old/prod deny"):                     "",
		stanzas(`secret/data/* read denied_parameters = { version = [] }`):                            "",
		stanzas(`auth/+/role/* update denied_parameters = { unknown = [] }`):                          "",
		stanzas(`auth/token/create/* update allowed_parameters = { role_name = ["a"], other = [] }`):  "",
	} {
		for _, path := range []string{"sys/policies/acl/p", "sys/policy/p"} {
			wantWarning(t, path+" "+text, s.Put(rootID, path, obj{"policy": text}).Body["warnings"], want)
		}
		wantWarning(t, "check of "+text, s.Post(rootID, "sys/grove/policy-check", obj{"policy": text}).Want(200).At("data.problems"), want)
	}
	wantWarning(t, "an escape sequence", s.Put(rootID, "sys/policy/p", obj{"policy": "# \x1b[8m\n" + stanzas("a read")}).Body["warnings"], "line 1")
	hidden := s.Post(s.TokenWithPolicy(stanzas("old/* read")), "sys/grove/policy-check", obj{"policy": stanzas("secret/a read")})
	wantWarning(t, "a mount that the caller cannot see", hidden.Want(200).At("data.problems"), "")
}

func TestTesterAnswersForTheSecret(t *testing.T) {
	t.Parallel()
	s := newServerWithMounts(t)
	s.Put(rootID, "sys/policies/acl/wide", obj{"policy": stanzas("secret/* read,list")}).Want(204)
	s.Put(rootID, "sys/policies/acl/plain", obj{"policy": stanzas("secret/ai/stripe update")}).Want(200)
	s.Put(rootID, "sys/policies/acl/plus", obj{"policy": stanzas("secret/+/prod/* deny")}).Want(204)
	for _, tt := range []struct{ capability, path, answered, warning string }{
		{"read", "secret/ai/stripe", "secret/data/ai/stripe", `policy "plain", path "secret/ai/stripe" never matches`},
		{"read", "secret/data/ai/stripe", "secret/data/ai/stripe", `policy "plain", path "secret/ai/stripe" never matches`},
		{"read", "secret/data/prod/db", "secret/data/prod/db", `"secret/*" in the policy "wide" has priority`},
		{"list", "secret", "secret/metadata/", "KV version 2"},
		{"list", "secret/metadata", "secret/metadata/", ""},
		{"read", "secret/data/other", "secret/data/other", ""},
	} {
		a := s.Post(rootID, explainPath, obj{"policies": "wide,plain,plus", "capability": tt.capability, "path": tt.path})
		wantWarning(t, tt.path, a.Is("data.allowed", true).Is("data.path", tt.answered).At("warnings"), tt.warning)
	}
}

func TestChangeOfAMountReportsRules(t *testing.T) {
	t.Parallel()
	s := newServerWithMounts(t)
	s.Put(rootID, "sys/policies/acl/early", obj{"policy": stanzas("old/data/prod/ deny", "new/data/prod/ deny", "moved/data/prod/ deny")}).Want(204)
	s.List(rootID, "sys/policies/acl").Advises()
	id := s.Token(obj{"allow": "read:new/prod", "ttl": "1h"})
	s.Post(rootID, "sys/mounts/other", obj{"type": "kv-v2"}).Want(204).Advises()
	s.Post(rootID, "sys/mounts/new", obj{"type": "kv-v2"}).Want(204).Advises(`"early"`)
	s.Post(rootID, "sys/mounts/old/tune", obj{"options": obj{"version": "2"}}).Advises(`"early"`)
	s.Post(rootID, "sys/remount", obj{"from": "other", "to": "moved"}).Advises(`"early"`)
	s.List(rootID, "sys/policies/acl").Advises(`"early"`)
	a := s.Post(rootID, explainPath, obj{"token": id, "capability": "read", "path": "new/prod"})
	wantWarning(t, "an earlier inline rule", a.At("warnings"), `the inline rule for "new/prod" never matches`)
}

func TestInlineRulesWithoutEffectAreReported(t *testing.T) {
	t.Parallel()
	s := newServerWithMounts(t)
	for _, tt := range []struct{ field, rule, want string }{
		{"allow", "read:secret/ci/*", `"secret/data/ci/*"`},
		{"deny", "secret/data/prod/", "denies no secret"},
		{"deny", "secret/", "denies no secret"},
		{"deny", "teams/+/prod", ""},
		{"deny", "old/data/prod", "KV version 1"},
		{"deny", "sys/policies/acl/admin", `leaves "sys/policy/admin" open`},
		{"allow", "read:secret/data/ci/*", ""},
		{"deny", "secret/+/prod/*", ""},
	} {
		wantWarning(t, tt.rule, s.Post(rootID, "auth/token/create", obj{tt.field: tt.rule, "ttl": "1h"}).Want(200).At("warnings"), tt.want)
	}
	stranger := s.TokenWithPolicy(stanzas("auth/token/create update"))
	s.Post(stranger, "auth/token/create", obj{"allow": "read:secret/ci", "deny": "secret/prod", "ttl": "1m"}).Want(200).Warns()
}
