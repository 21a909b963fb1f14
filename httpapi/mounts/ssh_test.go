package mounts_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestSSHParameterRules: a policy's rules for users also judge the default of a role.
func TestSSHParameterRules(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/ssh", obj{"type": "ssh"}).Want(204)
	key := s.Post(rootID, "ssh/config/ca", obj{"key_type": "ed25519"}).Want(200).Text("data.public_key")
	s.Post(rootID, "ssh/roles/r", obj{
		"key_type": "ca", "allow_user_certificates": true, "allowed_users": "*",
		"default_user": "{{identity.entity.metadata.user}}", "default_user_template": true,
	})
	s.Post(rootID, "ssh/roles/otp", obj{"key_type": "otp", "default_user": "root", "cidr_list": "10.0.0.0/8"})
	s.Post(rootID, "sys/auth/people", obj{"type": "userpass"}).Want(204)
	s.Post(rootID, "auth/people/users/amy", obj{"password": "pw", "token_policies": "p"})
	login := s.Post("", "auth/people/login/amy", obj{"password": "pw"}).Want(200)
	s.Post(rootID, "identity/entity/id/"+login.Text("auth.entity_id"), obj{"metadata": obj{"user": "root"}})
	const denyRoot = `denied_parameters = {valid_principals = ["root"], username = ["root"]}`
	for _, tc := range []struct {
		rule, path string
		body       obj
		want       int
	}{
		{denyRoot, "sign/r", obj{"public_key": key, "valid_principals": "app"}, 200},
		{denyRoot, "sign/r", obj{"public_key": key}, 403},
		{denyRoot, "sign/r", obj{"public_key": key, "valid_principals": ""}, 403},
		{denyRoot, "issue/r", obj{"key_type": "ed25519", "valid_principals": ","}, 403},
		{denyRoot, "creds/otp", obj{"ip": "10.0.0.1"}, 403},
		{`allowed_parameters = {public_key = [], valid_principals = ["app"]}`, "sign/r", obj{"public_key": key}, 403},
		{`allowed_parameters = {public_key = [], valid_principals = ["root"]}`, "sign/r", obj{"public_key": key}, 200},
		{`allowed_parameters = {public_key = []}`, "sign/r", obj{"public_key": key}, 200},
		{`denied_parameters = {valid_principals = []}`, "sign/r", obj{"public_key": key}, 200},
	} {
		s.Put(rootID, "sys/policies/acl/p", obj{"policy": "path \"ssh/*\" {\ncapabilities = [\"update\"]\n" + tc.rule + "\n}"})
		if got := s.Post(login.Text("auth.client_token"), "ssh/"+tc.path, tc.body); got.Status != tc.want {
			t.Errorf("%s, %s, %v: got %d %.200s, want %d", tc.rule, tc.path, tc.body, got.Status, got.Raw, tc.want)
		}
	}
}

func TestSSHRoleNameMayHaveAnAtSign(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/ssh", obj{"type": "ssh"}).Want(204)
	s.Post(rootID, "ssh/roles/ann@web", obj{"key_type": "otp", "default_user": "ann", "cidr_list": "10.0.0.0/8"}).Want(204)
	s.Post(rootID, "ssh/creds/ann@web", obj{"ip": "10.0.0.1"}).Want(200)
}
