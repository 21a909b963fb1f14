package tokenapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// loginAsClerk returns a login whose entity may read app/payroll and issue the keys of the role "key",
// and that entity.
func loginAsClerk(s *apitest.Server) (login, entity string) {
	s.Helper()
	putPolicy(s, "staff", `
path "app/payroll/*" { capabilities = ["read"] }
path "auth/token/create/key" { capabilities = ["update"] }`)
	s.Put(rootID, keyRole, obj{"orphan": false}).Want(204)
	s.CreateBob("userpass")
	a := s.Login("userpass", "pw").Want(200)
	s.Post(rootID, "identity/entity/id/"+a.Text("auth.entity_id"), obj{"policies": arr{"staff"}})
	return a.Text("auth.client_token"), a.Text("auth.entity_id")
}

func wantWarning(s *apitest.Server, a *apitest.Response, want string) {
	s.Helper()
	if got := fmt.Sprint(a.At("warnings")); !strings.Contains(got, want) {
		s.Errorf("got the warnings %s, want %q", got, want)
	}
}

func TestACustomersKeyLacksTheRightsOfItsIssuer(t *testing.T) {
	s := newKeyServer(t)
	clerk, entity := loginAsClerk(s)
	created := s.Post(clerk, createKey, nil).Want(200).Is("auth.entity_id", "")
	wantWarning(s, created, "sign out")
	key := created.Text("auth.client_token")
	for _, id := range []string{key, s.ChildOf(key, nil), s.Batch(key, nil)} {
		wantRead(s, id, "app/payroll/1", 403)
		wantRead(s, id, "app/shop/orders/1", 200)
	}
	s.Post(clerk, "sys/grove/own/tokens/"+created.Text("auth.accessor")+"/rotate", nil).Want(200)

	s.Put(rootID, keyRole, obj{"key_acts_for_creator": true}).Want(204)
	s.Get(rootID, keyRole).Is("data.key_acts_for_creator", true)
	wantRead(s, s.Post(clerk, createKey, nil).Is("auth.entity_id", entity).Is("warnings", nil).Text("auth.client_token"), "app/payroll/1", 200)

	// A rotation does not turn a personal key into that of a customer.
	personal := s.Post(clerk, createKey, nil).Text("auth.accessor")
	s.Put(rootID, keyRole, obj{"key_acts_for_creator": false}).Want(204)
	s.Post(clerk, "sys/grove/own/tokens/"+personal+"/rotate", nil).Refused(403, "it has your entity")

	s.Post(rootID, "identity/entity/id/"+entity, obj{"disabled": true})
	s.Get(key, lookupSelf).Want(403)
}

func TestACustomersKeyInheritsNoPolicies(t *testing.T) {
	s := newKeyServer(t)
	for _, role := range []obj{{"allowed_policies": ""}, {"disallowed_policies": "admin", "allow_all_other_policies": true}} {
		s.Put(rootID, keyRole, role).Want(204)
		for _, body := range []obj{nil, {"policies": arr{" "}, "no_default_policy": true}} {
			s.Post(rootID, createKey, body).Want(400)
		}
		s.Post(rootID, createKey, obj{"policies": arr{"shop"}}).Want(200)
	}
}

func TestWithoutTheSwitchAKeyInheritsWithAWarning(t *testing.T) {
	s := newKeyServer(t)
	clerk, entity := loginAsClerk(s)
	s.Post(clerk, createKey, nil).Want(200)
	s.Apply(&fsm.PutSwitch{Switch: fsm.SwitchAPIKeys})
	wantWarning(s, s.Post(clerk, createKey, nil).Is("auth.entity_id", entity), "your own rights")
	s.Get(rootID, "sys/grove/switches/api-keys/affected").Is("data.count", 2) // the role and the second key
}

func TestABudgetAboveThatOfTheRoleIsCapped(t *testing.T) {
	s := newKeyServer(t)
	s.Put(rootID, keyRole, obj{"token_budget_requests": 3, "token_budget_refill": "day"}).Want(204)
	capped := s.Post(rootID, createKey, obj{"budget_requests": 1000, "budget_refill": "day"}).Want(200)
	wantWarning(s, capped, "exceeds that of the role")
	key := capped.Text("auth.client_token")
	s.Post(rootID, "sys/grove/budgets/"+s.Get(key, "sys/grove/budgets/self").Text("data.id"), obj{"requests": 5}).Want(204)
	for range 5 {
		s.ThroughGateway(key, "GET", "/orders/7").Want(200)
	}
	s.Post(rootID, createKey, obj{"budget_requests": 50, "budget_refill": "month"}).Is("warnings", nil)
	parent := s.Token(obj{"budget_requests": 9})
	wantWarning(s, s.Post(parent, "auth/token/create", obj{"budget_requests": 10}), "exceeds")
}

func TestSwitchListsKeysWithThePoliciesOfTheirIssuer(t *testing.T) {
	s := apitest.NewServer(t)
	s.Apply(&fsm.SetClusterVersion{Version: fsm.KeyRightsVersion - 1})
	s.Put(rootID, keyRole, obj{"key_prefix": "shop_live_", "orphan": true})
	accessor := s.Post(rootID, createKey, obj{"ttl": "1h"}).Want(200).Is("auth.policies", arr{"root"}).Text("auth.accessor")
	s.RaiseClusterVersion()
	for _, allowed := range []string{"", "shop"} {
		s.Put(rootID, keyRole, obj{"allowed_policies": allowed})
		if affected := s.Get(rootID, "sys/grove/switches/api-keys/affected"); !strings.Contains(affected.Raw, accessor) {
			t.Errorf("with the allowed policies %q: got %s, want the key", allowed, affected.Raw)
		}
	}
}
