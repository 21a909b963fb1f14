package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestDeniedNames: a deny rule covers every spelling of a name, in the request and in the rule.
func TestDeniedNames(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	for _, kind := range []string{"userpass", "approle", "ldap", "jwt", "kubernetes", "cert", "github"} {
		s.Post(rootID, "sys/auth/"+kind, obj{"type": kind}).Want(204)
	}
	s.Post(rootID, "auth/userpass/users/admin", obj{"password_hash": enginetest.CheapHash("right")}).Want(204)
	for _, tc := range []struct{ method, folder, name, rest, written string }{
		{"POST", "auth/userpass/users/", "admin", "/password", "Admin"},
		{"DELETE", "auth/userpass/users/", "admin", "", "ADMIN"},
		{"POST", "auth/approle/role/", "ci", "/secret-id", "Ci"},
		{"GET", "auth/approle/role/", "ci", "", "CI"},
		{"POST", "auth/ldap/users/", "bob", "", "Bob"},
		{"POST", "auth/ldap/users/", "bob", "", "%20bob%20"},
		{"POST", "auth/ldap/groups/", "ops", "", "OPS%20"},
		{"POST", "auth/jwt/role/", "ci", "", "cI"},
		{"POST", "auth/kubernetes/role/", "ci", "", "CI"},
		{"DELETE", "auth/cert/certs/", "web", "", "Web"},
		{"DELETE", "auth/cert/crls/", "web", "", "Web"},
		{"POST", "auth/github/map/teams/", "ops", "", "Ops"},
		{"POST", "auth/github/map/users/", "bob", "", "BoB"},
		{"POST", "sys/policies/acl/", "admin", "", "Admin"},
		{"DELETE", "sys/policies/acl/", "admin", "", "%20admin"},
		{"POST", "sys/policy/", "admin", "", "ADMIN%20"},
		{"POST", "sys/config/auditing/request-headers/", "x-secret", "", "X-Secret"},
		{"DELETE", "sys/auth/", "userpass", "", "userpass/"},
		{"DELETE", "sys/mounts/", "hook", "", "hook/"},
		{"GET", "sys/", "policy", "", "policy/"},
		{"GET", "auth/github/", "map/teams", "", "map/teams/"},
		{"POST", "sys/leases/revoke-prefix/", "auth/userpass/login/admin", "", "auth/userpass/login/Admin"},
	} {
		weak := s.TokenWithPolicy(fmt.Sprintf(`path "%s*" { capabilities = ["create", "read", "update", "delete", "sudo"] } path "%s" { capabilities = ["deny"] }`,
			tc.folder, tc.folder+tc.name+tc.rest))
		for _, name := range []string{tc.name, tc.written} {
			s.Call(tc.method, weak, tc.folder+name+tc.rest, obj{"password": "wrong", "policy": `path "x" { capabilities = ["read"] }`}).Refused(403, "permission denied")
		}
		s.Post(rootID, "sys/capabilities", obj{"token": weak, "paths": arr{tc.folder + strings.ReplaceAll(tc.written, "%20", " ") + tc.rest}}).Want(200).Is("data.capabilities", arr{"deny"})
	}
	s.Post("", "auth/userpass/login/admin", obj{"password": "right"}).Want(200)
	weak := s.TokenWithPolicy(`path "sys/leases/revoke-prefix/*" { capabilities = ["update", "sudo"] } path "sys/leases/revoke-prefix/auth/userpass/login/Admin" { capabilities = ["deny"] }`)
	for _, name := range []string{"admin", "Admin"} {
		s.Post(weak, "sys/leases/revoke-prefix/auth/userpass/login/"+name, nil).Refused(403, "permission denied")
	}
}

// TestGrantedNames: a rule grants every spelling of its name, and no other name.
func TestGrantedNames(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Post(rootID, "sys/auth/approle", obj{"type": "approle"}).Want(204)
	s.Post(rootID, "auth/approle/role/MyApp", obj{"bind_secret_id": true}).Want(204)
	s.Post(rootID, "auth/approle/role/other", obj{"bind_secret_id": true}).Want(204)
	weak := s.TokenWithPolicy(`path "auth/approle/role/*" { capabilities = ["read"] } path "auth/approle/role/MyApp/secret-id" { capabilities = ["update"] }`)
	for _, name := range []string{"MyApp", "myapp"} {
		s.Post(weak, "auth/approle/role/"+name+"/secret-id", nil).Want(200)
	}
	s.Post(weak, "auth/approle/role/other/secret-id", nil).Refused(403, "permission denied")
	s.Post(weak, "auth/approle/role/MyApp", obj{}).Refused(403, "permission denied")
	weak = s.TokenWithPolicy(`path "auth/approle/role/*" { capabilities = ["read"] } path "auth/approle/role/MyApp" { capabilities = ["deny"] }`)
	s.Get(weak, "auth/approle/role/myapp").Refused(403, "permission denied")
	s.Post(rootID, "sys/capabilities", obj{"token": weak, "paths": arr{"/auth/approle/role/MYAPP"}}).Want(200).Is("data.capabilities", arr{"deny"})
}

// TestMountsHaveTheirCase: paths of mounts that differ in case are different mounts, with rules of
// their own.
func TestMountsHaveTheirCase(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Post(rootID, "sys/auth/ci", obj{"type": "userpass"}).Want(204)
	s.Post(rootID, "sys/auth/CI", obj{"type": "userpass"}).Want(204)
	weak := s.TokenWithPolicy(`path "auth/CI/users/*" { capabilities = ["create", "update"] }`)
	s.Post(weak, "auth/CI/users/Bob", obj{"password": "p"}).Want(204)
	s.Post(weak, "auth/ci/users/Bob", obj{"password": "p"}).Refused(403, "permission denied")
}

// TestRevokedNames: revoking a user's prefix covers logins with every spelling of the name.
func TestRevokedNames(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).Want(204)
	s.Post(rootID, "auth/userpass/users/admin", obj{"password_hash": enginetest.CheapHash("right")}).Want(204)
	for _, prefix := range []string{"admin", "Admin"} {
		id := s.Post("", "auth/userpass/login/ADMIN", obj{"password": "right"}).Want(200).Text("auth.client_token")
		s.Get(id, "auth/token/lookup-self").Want(200).Is("data.path", "auth/userpass/login/admin")
		s.Post(rootID, "sys/leases/revoke-prefix/auth/userpass/login/"+prefix, nil).Want(204)
		s.Get(id, "auth/token/lookup-self").Want(403)
	}
}

// TestEveryNameIsDeclared: every auth method path with a name declares its canonical form. Secrets
// engines compare names literally.
func TestEveryNameIsDeclared(t *testing.T) {
	t.Parallel()
	for kind, m := range registry.Methods() {
		for _, p := range m.Paths() {
			if strings.Contains(p.Pattern, "{") && p.Name == nil {
				t.Errorf("%s: %s does not say which name is used", kind, p.Pattern)
			}
		}
	}
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Post(rootID, "sys/mounts/database", obj{"type": "database"}).Want(204)
	s.Post(rootID, "database/config/Main", obj{"plugin_name": "redis-database-plugin", "host": "127.0.0.1", "username": "u", "password": "p", "verify_connection": false}).Want(204)
	s.Get(rootID, "database/config/Main").Want(200)
	s.Get(rootID, "database/config/main").Want(404)
}
