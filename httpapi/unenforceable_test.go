package httpapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestRestrictionThatGroveLacksIsRefused(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	for _, method := range []string{"approle", "cert", "jwt", "kubernetes", "ldap", "userpass"} {
		s.Post(rootID, "sys/auth/"+method, obj{"type": method}).Want(204)
	}
	s.Post(rootID, "sys/mounts/database", obj{"type": "database"}).Want(204)
	index := s.Store.Index
	for _, c := range []struct {
		field  string
		values arr
		paths  []string
	}{
		{"token_strictly_bind_ip", arr{true, "true", 1, "yes"}, []string{
			"auth/approle/role/r", "auth/cert/certs/r", "auth/jwt/role/r", "auth/kubernetes/role/r", "auth/ldap/config",
			"auth/userpass/users/r", "auth/token/roles/r",
		}},
		{"token_policies_template_claims", arr{true}, []string{"auth/jwt/role/r"}},
		{"override_allowed_server_names", arr{"a.example", arr{"a.example"}}, []string{"auth/jwt/config"}},
		{"callback_mode", arr{"device", "direct"}, []string{"auth/jwt/role/r"}},
		{"oauth2_metadata", arr{"id_token"}, []string{"auth/jwt/role/r"}},
		{"enable_samaccountname_login", arr{true}, []string{"auth/ldap/config"}},
		{"allowed_organizations", arr{"acme"}, []string{"auth/cert/certs/r"}},
		{"credential_config", arr{obj{"password_policy": "p"}, "password_policy=p"}, []string{"database/roles/r", "database/static-roles/r"}},
	} {
		for _, path := range c.paths {
			for _, value := range c.values {
				s.Post(rootID, path, obj{c.field: value}).Refused(400, "Grove cannot enforce "+c.field)
			}
		}
	}
	if s.Store.Index != index {
		t.Errorf("got %d log entries, want none", s.Store.Index-index)
	}

	for _, unasked := range []obj{
		{"token_strictly_bind_ip": false, "override_allowed_server_names": arr{}, "credential_config": obj{}},
		{"token_strictly_bind_ip": "false", "override_allowed_server_names": "", "credential_config": nil},
	} {
		s.Post(rootID, "auth/approle/role/r", unasked).Want(200)
	}
	s.Post(rootID, "cubbyhole/a", obj{"token_strictly_bind_ip": true}).Want(204)
}

func TestLockoutTakesTheNameInOpenBaosManual(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Post(rootID, "sys/auth/users", obj{"type": "userpass"}).Want(204)
	s.Post(rootID, "sys/auth/users/tune", obj{"user_lockout_config": obj{"lockout_counter_reset": "2h"}}).Want(204)
	s.Get(rootID, "sys/auth/users/tune").Is("data.user_lockout_counter_reset_duration", 7200)
}
