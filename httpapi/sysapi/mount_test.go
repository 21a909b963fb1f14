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
