package tokenapi_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const delegationPath = "sys/grove/delegation"

func TestSwitchCoversOlderTokens(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Apply(&fsm.SetClusterVersion{Version: fsm.DelegationVersion - 1})
	addShopPolicies(s)
	putPolicy(s, "issuer", `path "auth/token/create" { capabilities = ["update", "sudo"] }`)
	s.Post(rootID, "auth/token/roles/shop", obj{"allowed_policies": arr{"shop"}}).Want(204)
	shop := obj{"policies": arr{"shop"}}
	owner := s.Token(obj{"policies": arr{"shop", "no-payroll"}})
	child := createBy(s, owner, "create", shop)
	losers := []string{child, createBy(s, owner, "create", obj{"policies": arr{"shop"}, "type": "batch"})}
	for range fsm.MaxCeilingTokens { // more than one step
		child = createBy(s, child, "create", nil)
	}
	keepers := []string{
		createBy(s, owner, "create/shop", nil),
		createBy(s, s.Token(obj{"policies": arr{"shop", "no-payroll", "issuer"}}), "create", shop),
		createBy(s, s.Token(shop), "create", obj{"no_default_policy": true}),
	}
	s.Post(rootID, delegationPath, obj{"enforce": true}).Refused(400, "needs cluster version 6")

	s.RaiseClusterVersion()
	losers = append(losers, child, createBy(s, child, "create", nil), createBy(s, owner, "create-orphan", shop))
	s.Get(rootID, delegationPath).Is("data.enforce", false)
	s.Get(child, "auth/token/lookup-self").Is("data.limits", nil)
	affected := s.Get(rootID, delegationPath+"/affected?limit=1").Want(200).Is("data.count", float64(fsm.MaxCeilingTokens+3))
	if rows, _ := affected.At("data.tokens").(arr); len(rows) != 1 || rows[0].(obj)["path"] != "app/payroll/*" {
		t.Errorf("got %s, want one token that loses app/payroll/*", affected.Raw)
	}
	s.Post(rootID, delegationPath, obj{"enforce": ""}).Refused(400, "want true or false")
	for _, enforce := range []bool{false, true, true, false, true} {
		s.Post(rootID, delegationPath, obj{"enforce": enforce}).Want(204)
		for _, id := range losers {
			wantRead(s, id, "app/payroll/1", map[bool]int{false: 200, true: 403}[enforce])
			wantRead(s, id, "app/orders/1", 200)
		}
		for _, id := range keepers {
			wantRead(s, id, "app/payroll/1", 200)
		}
	}
}

func TestChangeOfAnAncestorsPolicyMakesADecisionStale(t *testing.T) {
	t.Parallel()
	s := newDelegationServer(t)
	putPolicy(s, "shop", `path "auth/token/*" { capabilities = ["create", "update"] }`)
	owner := s.Token(obj{"policies": arr{"shop", "no-payroll"}})
	for _, kind := range []string{"service", "batch"} {
		putPolicy(s, "no-payroll", `path "app/payroll/*" { capabilities = ["deny"] }`)
		child := createBy(s, owner, "create", obj{"policies": arr{"shop"}, "type": kind})
		s.Post(child, "auth/token/roles/r", nil).Want(204)
		s.Store.Lagging = true // the replica decides by the old policy
		putPolicy(s, "no-payroll", `path "auth/token/roles/*" { capabilities = ["deny"] }`)
		s.Post(child, "auth/token/roles/r", nil).Want(403)
		s.Store.Lagging = false
	}
}

func TestOrphanEndsWithTheOffboardingOfItsCreator(t *testing.T) {
	t.Parallel()
	s := newDelegationServer(t)
	s.Post(rootID, "auth/token/roles/people", obj{"allowed_policies": arr{"shop"}, "allowed_entity_aliases": arr{"*"}, "orphan": true}).Want(204)
	login := s.Post(rootID, "auth/token/create/people", obj{"entity_alias": "amy"}).Want(200)
	amy, entity := login.Text("auth.client_token"), login.Text("auth.entity_id")
	orphan := s.Post(amy, "auth/token/create-orphan", nil).Want(200).Is("auth.entity_id", "").Text("auth.client_token")
	batch := obj{"type": "batch"}
	bound := []string{
		orphan, createBy(s, orphan, "create-orphan", nil), createBy(s, orphan, "create", nil),
		createBy(s, amy, "create-orphan", batch), createBy(s, orphan, "create", batch),
	}
	free := createBy(s, amy, "create/people", nil)
	for _, step := range []struct {
		change  obj
		path    string
		allowed bool
	}{
		{obj{"policies": arr{"no-payroll"}}, "app/payroll/1", false},
		{obj{"disabled": true}, "app/a", false},
		{obj{"disabled": false}, "app/a", true},
	} {
		s.Post(rootID, "identity/entity/id/"+entity, step.change)
		for i, id := range bound {
			if got := s.Get(id, "sys/grove/authorize?capability=read&path="+step.path); (got.Status == 200) != step.allowed {
				t.Errorf("token %d after %v: got status %d, want it allowed: %v", i, step.change, got.Status, step.allowed)
			}
		}
		wantRead(s, free, step.path, 200)
	}
	s.Post(rootID, "sys/grove/entities/"+entity+"/offboard", obj{"disable": false}).Want(200)
	for _, id := range bound {
		s.Get(id, "auth/token/lookup-self").Want(403)
	}
	s.Get(free, "auth/token/lookup-self").Want(200)
}
