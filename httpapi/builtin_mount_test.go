package httpapi_test

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestTuningOfBuiltinMounts(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.Post(rootID, "sys/mounts/sys/tune", obj{"audit_non_hmac_request_keys": "a"}).Refused(400, "cluster version")
	s.RaiseClusterVersion()
	s.Enable("f", s.File)
	s.Get(rootID, "sys/mounts").Is("data.identity/.type", "identity")
	withoutSudo := s.TokenWithPolicy(`path "sys/mounts/*" { capabilities = ["update"] }`)
	for mount, path := range map[string]string{
		"sys": "sys/policies/acl/p", "cubbyhole": "cubbyhole/p", "identity": "identity/entity",
	} {
		tune := "sys/mounts/" + mount + "/tune"
		s.Post(withoutSudo, tune, obj{"audit_non_hmac_request_keys": "name"}).Refused(403, "needs sudo")
		ofMounts := s.TokenWithPolicy(`path "sys/mounts/*" { capabilities = ["update", "sudo"] }`)
		s.Post(ofMounts, tune, obj{"audit_non_hmac_request_keys": "name"}).Refused(403, "sys/audit")
		s.Post(rootID, tune, obj{"max_lease_ttl": "1h"}).Refused(400, "takes only audit_non_hmac")
		s.Post(rootID, tune, obj{"options": obj{"a": "b"}}).Refused(400, "takes only audit_non_hmac")
		s.Post(rootID, tune, obj{"audit_non_hmac_request_keys": "name", "max_lease_ttl": "", "options": nil}).Want(204)
		s.Post(rootID, tune, obj{"audit_non_hmac_response_keys": "id"}).Want(204)
		s.Get(rootID, tune).Is("data.audit_non_hmac_request_keys", arr{"name"}).
			Is("data.audit_non_hmac_response_keys", arr{"id"})

		s.Post(rootID, path, obj{"name": "plain", "policy": "# hidden"})
		q, _ := s.Last()
		policy, _ := q["request.data.policy"].(string)
		if q["request.data.name"] != "plain" || !strings.HasPrefix(policy, "hmac") || q["request.mount_point"] != mount+"/" {
			t.Errorf("%s: got the record %v, want its mount, and only the name in clear", path, q)
		}
	}
	s.Post(rootID, "sys/grove/unseal-keys", obj{"name": "plain"})
	if q, _ := s.Last(); q["request.data.name"] == "plain" {
		t.Error("the tuning of sys/ applies to a route with unseal keys")
	}
}

func TestTuningTheMaximumKeepsTheShownDefault(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	const tune = "sys/auth/token/tune"
	before := s.Get(rootID, tune).At("data.default_lease_ttl")
	s.Post(rootID, tune, obj{"max_lease_ttl": "1h"}).Want(204)
	s.Get(rootID, tune).Is("data.default_lease_ttl", before).Is("data.max_lease_ttl", 3600)
	s.Post(rootID, "auth/token/create", obj{"policies": "default"}).Is("auth.lease_duration", 3600)
}
