package tokenapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestOutsiderCannotClaimACustomer(t *testing.T) {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	staff := s.TokenWithPolicy(`path "auth/token/create*" { capabilities = ["update"] }`)
	wantCustomer := func(token, name string) {
		t.Helper()
		s.Post(token, "sys/grove/authorize", obj{"path": "app/a", "capability": "read"}).Is("data.token.meta.customer", name)
	}
	acme, later := obj{"customer": "acme"}, obj{"customer": "later"}
	wantCustomer(s.ChildOf(staff, obj{"meta": later}), "later") // a mere label without plans

	s.Post(rootID, "sys/grove/plans/free", obj{"requests": 100})
	s.Post(rootID, "auth/token/roles/shop", obj{"allowed_policies": "shop", "orphan": true, "key_plan": "free"})
	s.Post(rootID, "auth/token/roles/plain", obj{})
	wantCustomer(createBy(s, staff, "create/shop", obj{"meta": acme}), "acme")
	for _, kind := range []string{"service", "batch"} {
		for _, route := range []string{"create", "create-orphan", "create/plain"} {
			for _, meta := range []obj{acme, {"customer": "ACME"}, {"Customer": "acme"}} {
				s.Post(staff, "auth/token/"+route, obj{"meta": meta, "type": kind}).Refused(400, "names a customer")
			}
		}
		for _, route := range []string{"create", "create-orphan"} {
			wantCustomer(createBy(s, staff, route, obj{"meta": later, "type": kind}), "")
		}
	}
	wantCustomer(s.ChildOf(s.ChildOf(staff, obj{"meta": later}), obj{"meta": later}), "")
	bySudo := s.TokenWithPolicy(`path "auth/token/create" { capabilities = ["update"] }`, obj{"meta": acme})
	wantCustomer(s.ChildOf(bySudo, obj{"meta": acme}), "acme")
}
