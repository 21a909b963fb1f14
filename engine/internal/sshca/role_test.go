package sshca

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

func TestRoleReadsBackAndIsReplaced(t *testing.T) {
	settings := values{"allowed_users": " b, a", "default_extensions": pairs{"permit-pty": ""}, "issuer_ref": "next"}
	for name := range (&role{}).flags() {
		settings[name] = true
	}
	m := newMount(t, with(settings, values{"not_before_duration": time.Duration(0)}))
	data := m.Must(engine.Read, "roles/r", nil)
	m.Has(data, with(settings, values{"not_before_duration": int64(0)}))
	for name := range (&engine.Schema{Groups: roleSchema.GroupsOf(caRole)}).Kinds() {
		if _, ok := data[name]; !ok {
			t.Errorf("a read lacks %s", name)
		}
	}
	m.Write("roles/r", values{"key_type": "CA", "allow_host_certificates": true})
	m.Has(m.Must(engine.Read, "roles/r", nil), values{
		"key_type": "ca", "allowed_users": "", "allow_user_key_ids": false, "not_before_duration": int64(30),
		"revoke_with_token": true, "issuer_ref": "default", "default_extensions": pairs{},
	})
	m.Lists("roles", "r")
	m.Must(engine.Delete, "roles/r", nil)
	m.Refused(fsm.NotFound, "", engine.Read, "roles/r", nil)
}

func TestRefusedRoles(t *testing.T) {
	m := newMount(t, nil)
	otp := func(v values) values {
		return with(v, values{"key_type": "otp", "default_user": "app", "allow_user_certificates": false})
	}
	for refusal, settings := range map[string]values{
		"missing key type":                     {"key_type": ""},
		"invalid key type":                     {"key_type": "dynamic"},
		"allow_host_certificates must be true": {"allow_user_certificates": false},
		"greater than max_ttl":                 {"ttl": time.Hour, "max_ttl": time.Minute},
		"algorithm_signer must be":             {"algorithm_signer": "sha256"},
		"numbers of bits":                      {"allowed_user_key_lengths": map[string]any{"rsa": "long"}},
		"allowed_users: template":              {"allowed_users": "{{identity.name}}", "allowed_users_template": true},
		"default_extensions: template":         {"default_extensions": pairs{"a": "{{"}, "default_extensions_template": true},
		"empty name":                           {"default_critical_options": pairs{"": "x"}},
		"missing default user":                 otp(values{"default_user": ""}),
		"exclude_cidr_list: ":                  otp(values{"exclude_cidr_list": "10.0.0.0/33"}),
		"port must be":                         otp(values{"port": int64(70000)}),
	} {
		m.Refused(fsm.Invalid, refusal, engine.Write, "roles/x",
			with(settings, values{"key_type": "ca", "allow_user_certificates": true}))
	}
	m.Advises("roles/x", values{
		"key_type": "ca", "allow_user_certificates": true, "cidr_list": "10.0.0.0/8",
		"allowed_user_key_lengths": map[string]any{"rsa2": 2048}, "default_extensions": pairs{"permit-pty": "true"},
		"default_critical_options": pairs{"force-command": "", "source-address": "10.0.0.1, 10.0.0.2"},
	}, "cidr_list has no effect", "unknown type", "is a flag", "needs a value", "without blanks")
	m.Advises("config/zeroaddress", values{"roles": []string{"x"}}, "no effect")
	m.Advises("roles/x", otp(values{"default_extensions": pairs{"permit-pty": ""}}), "default_extensions has no effect")
	// Clients send the defaults of all fields.
	m.Advises("roles/x", otp(values{"key_bits": int64(1024), "key": "", "default_extensions": pairs{}, "issuer_ref": "default"}))
	m.Advises("roles/x", values{
		"key_type": "ca", "allow_user_certificates": true, "port": int64(22), "allowed_users": "{{identity.entity.name}},a*",
	}, "without allowed_users_template", "whole value")
}

func TestRoleWriteKeepsRevokeWithToken(t *testing.T) {
	m := newMount(t, nil)
	for _, want := range []bool{true, false} {
		m.Write("roles/r", values{"key_type": "ca", "allow_user_certificates": true, "revoke_with_token": want})
		m.Write("roles/r", values{"key_type": "ca", "allow_user_certificates": true})
		m.Is(m.Must(engine.Read, "roles/r", nil), "revoke_with_token", want)
	}
}
