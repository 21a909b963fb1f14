package httpapi

import (
	"testing"
)

// TestEnableRefused: invalid mount configurations get Vault's error messages.
func TestEnableRefused(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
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
		s.post(rootID, "sys/auth/x", body).refused(400, text)
	}
	s.post(rootID, "sys/auth/x", obj{"type": "plugin", "plugin_name": "userpass", "config": obj{"default_lease_ttl": "system", "force_no_cache": true}}).want(204)
	s.get(rootID, "sys/auth/x").is("data.config.default_lease_ttl", 0).is("data.config.force_no_cache", true)
}

// TestTuneKeepsEmptyFields: fields sent as "" or null keep their values.
func TestTuneKeepsEmptyFields(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	unset := obj{"default_lease_ttl": "", "max_lease_ttl": "", "force_no_cache": false, "options": nil}
	s.post(rootID, "sys/auth/x", obj{"type": "userpass", "options": obj{"a": "1", "b": "2"}, "config": unset}).want(204)
	s.post(rootID, "sys/auth/x/tune", obj{"default_lease_ttl": 600, "max_lease_ttl": "1h", "token_type": "batch"}).want(204)
	s.post(rootID, "sys/auth/x/tune", unset).want(204)
	s.get(rootID, "sys/auth/x/tune").is("data.default_lease_ttl", 600).is("data.max_lease_ttl", 3600).is("data.options", obj{"a": "1", "b": "2"}).is("data.token_type", "batch")

	s.post(rootID, "sys/auth/x/tune", obj{"options": obj{"a": "", "c": "3"}, "max_lease_ttl": "system", "token_type": ""}).want(204)
	s.get(rootID, "sys/auth/x/tune").is("data.options", obj{"b": "2", "c": "3"}).is("data.token_type", "default-service")
	s.get(rootID, "sys/auth/x").is("data.config.max_lease_ttl", 0).is("data.config.default_lease_ttl", 600)

	s.post(rootID, "sys/auth/x/tune", obj{"user_lockout_config": obj{"lockout_threshold": "3"}}).want(204)
	s.get(rootID, "sys/auth/x").is("data.config.user_lockout_config.user_lockout_threshold", 3)
}

// TestTuneCompatibilityFields: settings without effect are accepted, and stored if Vault returns
// them.
func TestTuneCompatibilityFields(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.post(rootID, "sys/auth/x", obj{"type": "userpass", "config": obj{"trim_request_trailing_slashes": true, "allowed_managed_keys": arr{"k"}}}).want(204)
	version := s.get(rootID, "sys/auth/x").is("data.config.trim_request_trailing_slashes", true).text("data.running_plugin_version")
	s.post(rootID, "sys/auth/x/tune", obj{"plugin_version": version}).want(204)
	s.get(rootID, "sys/auth/x/tune").is("data.trim_request_trailing_slashes", true)
	s.post(rootID, "sys/auth/x/tune", obj{"trim_request_trailing_slashes": false}).want(204)
	s.get(rootID, "sys/auth/x/tune").is("data.trim_request_trailing_slashes", nil)
}

func TestTuneRefused(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.createBob("x")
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
		s.post(rootID, "sys/"+c.path+"/tune", c.body).refused(400, c.text)
	}
	s.get(rootID, "sys/auth/none/tune").refused(400, `cannot fetch sysview for path "auth/none/"`)
	s.post(rootID, "sys/remount", obj{"from": "auth/x", "to": "auth/x/"}).refused(400, `path already in use at "auth/x/"`)
	s.login("x", "pw").want(200)
}

// TestBuiltInMounts: sys/mounts can read the built-in mounts, and auth methods below auth/.
func TestBuiltInMounts(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.get(rootID, "sys/mounts/cubbyhole").want(200).is("data.type", "cubbyhole").is("data.local", true)
	s.get(rootID, "sys/mounts/sys/tune").want(200).is("data.force_no_cache", false)
	s.get(rootID, "sys/mounts/auth/token").want(200).is("data.type", "token")
	if config := s.get(rootID, "sys/mounts").at("data.sys/.config").(obj); config["token_type"] != nil {
		t.Errorf("config of sys/ is %v, want no token_type", config)
	}
}
