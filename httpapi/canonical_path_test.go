package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/registry"
)

// TestDeniedNames: a deny rule covers every spelling of a name, in the request and in the rule.
func TestDeniedNames(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	for _, kind := range []string{"userpass", "approle", "ldap", "jwt", "kubernetes", "cert", "github"} {
		s.post(rootID, "sys/auth/"+kind, obj{"type": kind}).want(204)
	}
	s.post(rootID, "auth/userpass/users/admin", obj{"password_hash": enginetest.CheapHash("right")}).want(204)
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
		weak := s.tokenWithPolicy(fmt.Sprintf(`path "%s*" { capabilities = ["create", "read", "update", "delete", "sudo"] } path "%s" { capabilities = ["deny"] }`,
			tc.folder, tc.folder+tc.name+tc.rest))
		for _, name := range []string{tc.name, tc.written} {
			s.call(tc.method, weak, tc.folder+name+tc.rest, obj{"password": "wrong", "policy": `path "x" { capabilities = ["read"] }`}).refused(403, "permission denied")
		}
		s.post(rootID, "sys/capabilities", obj{"token": weak, "paths": arr{tc.folder + strings.ReplaceAll(tc.written, "%20", " ") + tc.rest}}).want(200).is("data.capabilities", arr{"deny"})
	}
	s.post("", "auth/userpass/login/admin", obj{"password": "right"}).want(200)
	weak := s.tokenWithPolicy(`path "sys/leases/revoke-prefix/*" { capabilities = ["update", "sudo"] } path "sys/leases/revoke-prefix/auth/userpass/login/Admin" { capabilities = ["deny"] }`)
	for _, name := range []string{"admin", "Admin"} {
		s.post(weak, "sys/leases/revoke-prefix/auth/userpass/login/"+name, nil).refused(403, "permission denied")
	}
}

// TestGrantedNames: a rule grants every spelling of its name, and no other name.
func TestGrantedNames(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	s.post(rootID, "sys/auth/approle", obj{"type": "approle"}).want(204)
	s.post(rootID, "auth/approle/role/MyApp", obj{"bind_secret_id": true}).want(204)
	s.post(rootID, "auth/approle/role/other", obj{"bind_secret_id": true}).want(204)
	weak := s.tokenWithPolicy(`path "auth/approle/role/*" { capabilities = ["read"] } path "auth/approle/role/MyApp/secret-id" { capabilities = ["update"] }`)
	for _, name := range []string{"MyApp", "myapp"} {
		s.post(weak, "auth/approle/role/"+name+"/secret-id", nil).want(200)
	}
	s.post(weak, "auth/approle/role/other/secret-id", nil).refused(403, "permission denied")
	s.post(weak, "auth/approle/role/MyApp", obj{}).refused(403, "permission denied")
	weak = s.tokenWithPolicy(`path "auth/approle/role/*" { capabilities = ["read"] } path "auth/approle/role/MyApp" { capabilities = ["deny"] }`)
	s.get(weak, "auth/approle/role/myapp").refused(403, "permission denied")
	s.post(rootID, "sys/capabilities", obj{"token": weak, "paths": arr{"/auth/approle/role/MYAPP"}}).want(200).is("data.capabilities", arr{"deny"})
}

// TestMountsHaveTheirCase: paths of mounts that differ in case are different mounts, with rules of
// their own.
func TestMountsHaveTheirCase(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.post(rootID, "sys/auth/ci", obj{"type": "userpass"}).want(204)
	s.post(rootID, "sys/auth/CI", obj{"type": "userpass"}).want(204)
	weak := s.tokenWithPolicy(`path "auth/CI/users/*" { capabilities = ["create", "update"] }`)
	s.post(weak, "auth/CI/users/Bob", obj{"password": "p"}).want(204)
	s.post(weak, "auth/ci/users/Bob", obj{"password": "p"}).refused(403, "permission denied")
}

// TestRevokedNames: revoking a user's prefix covers logins with every spelling of the name.
func TestRevokedNames(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).want(204)
	s.post(rootID, "auth/userpass/users/admin", obj{"password_hash": enginetest.CheapHash("right")}).want(204)
	for _, prefix := range []string{"admin", "Admin"} {
		id := s.post("", "auth/userpass/login/ADMIN", obj{"password": "right"}).want(200).text("auth.client_token")
		s.get(id, "auth/token/lookup-self").want(200).is("data.path", "auth/userpass/login/admin")
		s.post(rootID, "sys/leases/revoke-prefix/auth/userpass/login/"+prefix, nil).want(204)
		s.get(id, "auth/token/lookup-self").want(403)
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
	s := newServer(t, allEngines)
	s.post(rootID, "sys/mounts/database", obj{"type": "database"}).want(204)
	s.post(rootID, "database/config/Main", obj{"plugin_name": "redis-database-plugin", "host": "127.0.0.1", "username": "u", "password": "p", "verify_connection": false}).want(204)
	s.get(rootID, "database/config/Main").want(200)
	s.get(rootID, "database/config/main").want(404)
}
