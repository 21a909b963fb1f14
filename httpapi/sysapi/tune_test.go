package sysapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestEnableRefused: invalid mount configurations get Vault's error messages.
func TestEnableRefused(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	for text, body := range map[string]obj{
		"given default lease TTL greater than system max lease TTL of ": {"type": "userpass", "config": obj{"default_lease_ttl": "100000h"}},
		"unable to parse default TTL of abc":                            {"type": "userpass", "config": obj{"default_lease_ttl": "abc"}},
		"unable to parse max TTL of -1s":                                {"type": "userpass", "config": obj{"max_lease_ttl": "-1s"}},
		"invalid value for 'token_type'":                                {"type": "userpass", "config": obj{"token_type": "x"}},
		"invalid listing_visibility x":                                  {"type": "userpass", "config": obj{"listing_visibility": "x"}},
		`auth method "userpass" does not allow setting a version`:       {"type": "userpass", "options": obj{"version": "2"}},
		"plugin_name must be provided for plugin backend":               {"type": "plugin"},
		"plugin not found in the catalog: x":                            {"type": "plugin", "config": obj{"plugin_name": "x"}},
		"backend type must be specified as a string":                    {"plugin_name": "userpass"},
		"cannot select non-builtin version of auth plugin userpass":     {"type": "userpass", "plugin_version": "v1.0.0"},
		"cannot select non-builtin version of auth plugin approle":      {"type": "approle", "config": obj{"plugin_version": "nonsense"}},
	} {
		s.Post(rootID, "sys/auth/x", body).Refused(400, text)
	}
	s.Post(rootID, "sys/auth/x", obj{"type": "plugin", "plugin_name": "userpass", "config": obj{"default_lease_ttl": "system", "force_no_cache": true}}).Want(204)
	s.Get(rootID, "sys/auth/x").Is("data.config.default_lease_ttl", 0).Is("data.config.force_no_cache", true)
}

// TestTuneKeepsEmptyFields: fields sent as "" or null keep their values.
func TestTuneKeepsEmptyFields(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	unset := obj{"default_lease_ttl": "", "max_lease_ttl": "", "force_no_cache": false, "options": nil}
	s.Post(rootID, "sys/auth/x", obj{"type": "userpass", "options": obj{"a": "1", "b": "2"}, "config": unset}).Want(204)
	s.Post(rootID, "sys/auth/x/tune", obj{"default_lease_ttl": 600, "max_lease_ttl": "1h", "token_type": "batch"}).Want(204)
	s.Post(rootID, "sys/auth/x/tune", unset).Want(204)
	s.Get(rootID, "sys/auth/x/tune").Is("data.default_lease_ttl", 600).Is("data.max_lease_ttl", 3600).Is("data.options", obj{"a": "1", "b": "2"}).Is("data.token_type", "batch")

	s.Post(rootID, "sys/auth/x/tune", obj{"options": obj{"a": "", "c": "3"}, "max_lease_ttl": "system", "token_type": ""}).Want(204)
	s.Get(rootID, "sys/auth/x/tune").Is("data.options", obj{"b": "2", "c": "3"}).Is("data.token_type", "default-service")
	s.Get(rootID, "sys/auth/x").Is("data.config.max_lease_ttl", 0).Is("data.config.default_lease_ttl", 600)

	s.Post(rootID, "sys/auth/x/tune", obj{"user_lockout_config": obj{"lockout_threshold": "3"}}).Want(204)
	s.Get(rootID, "sys/auth/x").Is("data.config.user_lockout_config.user_lockout_threshold", 3)
}

// TestTuneCompatibilityFields: settings without effect are accepted, and stored if Vault returns
// them.
func TestTuneCompatibilityFields(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Post(rootID, "sys/auth/x", obj{"type": "userpass", "config": obj{"trim_request_trailing_slashes": true, "allowed_managed_keys": arr{"k"}}}).Want(204)
	version := s.Get(rootID, "sys/auth/x").Is("data.config.trim_request_trailing_slashes", true).Text("data.running_plugin_version")
	s.Post(rootID, "sys/auth/x/tune", obj{"plugin_version": version}).Want(204)
	s.Get(rootID, "sys/auth/x/tune").Is("data.trim_request_trailing_slashes", true)
	s.Post(rootID, "sys/auth/x/tune", obj{"trim_request_trailing_slashes": false}).Want(204)
	s.Get(rootID, "sys/auth/x/tune").Is("data.trim_request_trailing_slashes", nil)
}

func TestTuneRefused(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.CreateBob("x")
	for _, c := range []struct {
		path, text string
		body       obj
	}{
		{"auth/x", "backend max lease TTL of 3600 would be less than backend default lease TTL of 7200", obj{"default_lease_ttl": "2h", "max_lease_ttl": "1h"}},
		{"auth/x", `invalid duration "abc"`, obj{"max_lease_ttl": "abc"}},
		{"auth/none", `tune of path "auth/none/" failed: no mount entry found`, obj{}},
		{"auth/token", "'token_type' cannot be set for 'token' or 'ns_token' auth mounts", obj{"token_type": "service"}},
		{"auth/token", `tuning of user lockout configuration for auth type "token" not allowed`, obj{"user_lockout_config": obj{"lockout_threshold": 3}}},
		{"auth/x", "cannot select non-builtin version of auth plugin userpass", obj{"plugin_version": "nonsense"}},
		{"mounts/sys", `cannot tune "sys/"`, obj{"max_lease_ttl": "1h"}},
	} {
		s.Post(rootID, "sys/"+c.path+"/tune", c.body).Refused(400, c.text)
	}
	s.Get(rootID, "sys/auth/none/tune").Refused(400, `cannot fetch sysview for path "auth/none/"`)
	s.Post(rootID, "sys/remount", obj{"from": "auth/x", "to": "auth/x/"}).Refused(400, `path already in use at "auth/x/"`)
	s.Login("x", "pw").Want(200)
}

// TestBuiltInMounts: sys/mounts can read the built-in mounts, and auth methods below auth/.
func TestBuiltInMounts(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Get(rootID, "sys/mounts/cubbyhole").Want(200).Is("data.type", "cubbyhole").Is("data.local", true)
	s.Get(rootID, "sys/mounts/sys/tune").Want(200).Is("data.force_no_cache", false)
	s.Get(rootID, "sys/mounts/auth/token").Want(200).Is("data.type", "token")
	if config := s.Get(rootID, "sys/mounts").At("data.sys/.config").(obj); config["token_type"] != nil {
		t.Errorf("config of sys/ is %v, want no token_type", config)
	}
}
