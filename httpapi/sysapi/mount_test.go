package sysapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestMounts(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	token := s.Get(rootID, "sys/auth").Want(200).At("token/")
	if m, _ := token.(obj); m["type"] != "token" || m["description"] != "token based credentials" || m["config"] == nil {
		t.Errorf("the token store is listed as %v", token)
	}
	s.Get(rootID, "sys/auth/token").Want(200).Is("type", "token").Is("data.type", "token")
	s.Get(rootID, "sys/auth/none").Refused(400, "No auth engine at none/")
	s.Get(rootID, "sys/auth/token/tune").Want(200).Is("default_lease_ttl", 2764800).Is("max_lease_ttl", 2764800).Is("data.token_type", "default-service")
	s.Get(rootID, "sys/mounts").Want(200)

	reader := s.TokenWithPolicy(`path "sys/auth/*" { capabilities = ["read","update"] } path "sys/auth" { capabilities = ["read"] }`)
	s.Get(reader, "sys/auth").Want(200)
	s.Get(reader, "sys/auth/token/tune").Refused(403, "permission denied")

	s.Post(rootID, "sys/auth/token/tune", obj{"default_lease_ttl": "1h", "max_lease_ttl": 7200, "description": "d"}).Want(204)
	s.Get(rootID, "sys/mounts/auth/token/tune").Want(200).Is("default_lease_ttl", 3600).Is("max_lease_ttl", 7200).Is("description", "d")
	s.Post(rootID, "auth/token/create", obj{"policies": arr{"default"}}).Want(200).Is("auth.lease_duration", 3600)
	s.Post(rootID, "auth/token/create", obj{"policies": arr{"default"}, "ttl": "3h"}).Want(200).Is("auth.lease_duration", 7200)
	s.Post(rootID, "sys/auth/token/tune", obj{"default_lease_ttl": "3h"}).Refused(400, "lease TTL")
	s.Post(rootID, "sys/auth/token/tune", obj{"max_lease_ttl": -1}).Refused(400, "unable to parse max TTL of -1")
	s.Post(rootID, "sys/auth/token/tune", obj{"listing_visibility": "x"}).Refused(400, "listing_visibility")
	s.Post(rootID, "sys/auth/token/tune", obj{"token_type": "batch"}).Refused(400, "token_type")
}

// Terraform replaces or tunes a mount in every apply if a field reads back differently.
func TestMountReadsBackAsWritten(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	config := obj{
		"default_lease_ttl": 60, "max_lease_ttl": 120, "force_no_cache": true, "listing_visibility": "hidden",
		"audit_non_hmac_request_keys": arr{"b", "a"}, "audit_non_hmac_response_keys": arr{"c"}, "allowed_managed_keys": arr{"d"},
		"passthrough_request_headers": arr{"X-B", "x-a"}, "allowed_response_headers": arr{"X-C"}, "delegated_auth_accessors": arr{"e"},
		"identity_token_key": "key", "trim_request_trailing_slashes": true,
	}
	for path, written := range map[string]obj{
		"sys/mounts/generic":   {"type": "generic"},
		"sys/mounts/versioned": {"type": "generic", "options": obj{"version": "2", "other": "x"}},
		"sys/mounts/kv":        {"type": "kv"},
		"sys/auth/people":      {"type": "userpass", "case_insensitive_aliases": true},
	} {
		written = apitest.Merged(written, obj{"description": " a ", "local": true, "seal_wrap": true, "external_entropy_access": true, "config": config})
		s.Post(rootID, path, written).Want(204)
		s.Post(rootID, path+"/tune", obj{"max_lease_ttl": 120}).Want(204)
		read := s.Get(rootID, path).Want(200)
		for name, want := range written {
			if name != "config" {
				read.Is("data."+name, want)
			}
		}
		for name, want := range config {
			read.Is("data.config."+name, want)
		}
	}
	s.Post(rootID, "generic/a", obj{"k": "v"}).Want(204)
	s.Post(rootID, "versioned/data/a", obj{"data": obj{"k": "v"}}).Want(200)
	s.Post(rootID, "sys/mounts/other", obj{"type": "kv", "case_insensitive_aliases": true}).Refused(400, "for login methods")

	s.Post(rootID, "kv/a", obj{"k": "v"}).Want(204)
	for path, kind := range map[string]string{"kv": "generic", "generic": "kv"} {
		s.Post(rootID, "sys/mounts/"+path+"/tune", obj{"listed_type": kind}).Want(204)
		s.Post(rootID, "sys/mounts/"+path+"/tune", obj{"description": "b"}).Want(204)
		s.Get(rootID, "sys/mounts/"+path).Is("data.type", kind)
		s.Get(rootID, path+"/a").Want(200).Is("data.k", "v")
	}
	s.Post(rootID, "sys/mounts/kv/tune", obj{"listed_type": "database"}).Refused(400, "kv or generic")
	s.Post(rootID, "sys/auth/people/tune", obj{"listed_type": "kv"}).Refused(400, "for KV mounts")
}
