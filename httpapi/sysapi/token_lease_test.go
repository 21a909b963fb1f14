package sysapi_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestLeases(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Post(rootID, "auth/token/roles/r", obj{}).Want(204)
	id := s.Post(rootID, "auth/token/create/r", obj{"policies": arr{"default"}, "ttl": "10m"}).Want(200).Text("auth.client_token")
	key := "h" + s.Hash(id)
	if len(key) != 65 {
		t.Errorf("lease key %q, want h and 64 hex digits", key)
	}
	lease := "auth/token/create/r/" + key
	for _, path := range []string{"auth/token/create/r", "auth/token/create/r/"} {
		s.List(rootID, "sys/leases/lookup/"+path).Want(200).Is("data.keys", arr{key}).Is("mount_type", "system")
	}
	s.List(rootID, "sys/leases/lookup/auth/token/create").Want(200).Is("data.keys", arr{"r/"})
	s.List(rootID, "sys/leases/lookup").Want(200).Is("data.keys", arr{"auth/"})
	s.List(rootID, "sys/leases/lookup/none").Refused(404, "")
	weak := s.TokenWithPolicy(`path "sys/leases/*" { capabilities = ["list","update"] }`)
	s.List(weak, "sys/leases/lookup/auth").Refused(403, "permission denied")
	s.Put(weak, "sys/leases/revoke-prefix/auth/x", nil).Refused(403, "permission denied")

	s.Clock = s.Clock.Add(time.Minute)
	s.Put(weak, "sys/leases/lookup", obj{"lease_id": lease}).Want(200).Is("data", obj{
		"id": lease, "issue_time": "2027-01-15T08:00:00Z", "expire_time": "2027-01-15T08:10:00Z", "last_renewal": nil, "renewable": true, "ttl": 540,
	})
	s.Post(id, "auth/token/renew-self", nil).Want(200)
	s.Put(rootID, "sys/leases/lookup", obj{"lease_id": lease}).Want(200).Is("data.last_renewal", "2027-01-15T08:01:00Z").Is("data.ttl", 600)

	for _, wrong := range []string{"nosuch", "auth/token/create/" + key, lease + "0"} {
		s.Put(rootID, "sys/leases/lookup", obj{"lease_id": wrong}).Refused(400, "invalid lease")
		s.Put(rootID, "sys/leases/renew", obj{"lease_id": wrong}).Refused(400, "lease not found")
		s.Put(rootID, "sys/leases/revoke", obj{"lease_id": wrong}).Want(204)
	}
	s.Get(id, "auth/token/lookup-self").Want(200)
	s.Put(rootID, "sys/leases/lookup", obj{}).Refused(400, "lease_id must be specified")
	s.Put(rootID, "sys/leases/renew", nil).Refused(400, "lease_id must be specified")
	s.Put(rootID, "sys/leases/revoke", nil).Refused(400, "lease_id must be specified")
	s.Put(rootID, "sys/leases/renew", obj{"lease_id": lease, "increment": 60}).Refused(400, "tokens cannot be renewed through this endpoint")
	s.Put(rootID, "sys/renew/"+lease, nil).Refused(400, "tokens cannot be renewed through this endpoint")
	s.Put(rootID, "sys/leases/renew", obj{"lease_id": lease, "increment": "x"}).Refused(400, `for field "increment"`)
	s.Put(rootID, "sys/leases/revoke/"+lease, nil).Want(204)
	s.Put(rootID, "sys/leases/lookup", obj{"lease_id": lease}).Refused(400, "invalid lease")
}
