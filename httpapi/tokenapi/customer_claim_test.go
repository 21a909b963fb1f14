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
}

func TestCustomerIsAMereLabelWithoutTheSwitch(t *testing.T) {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/grove/switches/customer-names", obj{"enforce": false}).Want(204)
	staff := s.TokenWithPolicy(`path "auth/token/create*" { capabilities = ["update"] }`)
	s.Post(rootID, "sys/grove/plans/free", obj{"requests": 100})
	s.Post(rootID, "auth/token/roles/shop", obj{"allowed_policies": "shop", "orphan": true, "key_plan": "free"})
	s.Post(rootID, "auth/token/roles/plain", obj{})
	createBy(s, staff, "create/shop", obj{"meta": obj{"customer": "acme"}})
	for _, kind := range []string{"service", "batch"} {
		for _, route := range []string{"create", "create-orphan", "create/plain"} {
			for _, name := range []string{"acme", "other"} {
				token := createBy(s, staff, route, obj{"meta": obj{"customer": name}, "type": kind})
				s.Post(token, "sys/grove/authorize", obj{"path": "app/a", "capability": "read"}).Is("data.token.meta.customer", name)
			}
		}
	}
}

func TestOnlyTheTokensOfACustomerShowItsName(t *testing.T) {
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	acme := obj{"meta": obj{"customer": "acme"}}
	s.Post(rootID, "sys/grove/plans/free", obj{"requests": 100})
	s.Post(rootID, "auth/token/roles/shop", obj{"allowed_policies": "shop", "orphan": true, "key_plan": "free"})
	s.Post(rootID, "auth/token/roles/plain", obj{"allowed_policies": "shop"})
	earlier, key := createBy(s, rootID, "create/plain", acme), createBy(s, rootID, "create/shop", acme)
	s.Post(rootID, "sys/auth/approle", obj{"type": "approle"}).Want(204)
	s.Post(rootID, "auth/approle/role/ci", obj{"role_id": "ci"})
	secret := s.Post(rootID, "auth/approle/role/ci/secret-id", obj{"metadata": `{"customer":"ACME "}`}).Text("data.secret_id")
	login := s.Post("", "auth/approle/login", obj{"role_id": "ci", "secret_id": secret}).Text("auth.client_token")
	for _, names := range []map[string]string{{key: "acme", earlier: "", login: ""}, {earlier: "acme", login: "ACME "}} {
		for token, want := range names {
			s.Post(token, "sys/grove/authorize", obj{"path": "app/a", "capability": "read"}).Is("data.token.meta.customer", want)
		}
		s.Post(rootID, "sys/grove/switches/customer-names", obj{"enforce": false}).Want(204)
	}
	s.Get(rootID, "sys/grove/switches/customer-names/affected").Is("data.count", 2)
}
