package tokenapi_test

import "testing"

func TestCreateWarnsOfPoliciesOutsideTheScope(t *testing.T) {
	const warning = "the token's scope leaves these of its policies without effect: "
	s := newDelegationServer(t)
	s.Post(rootID, "auth/token/roles/other", obj{"allowed_policies": "no-payroll"})
	creator := createBy(s, rootID, "create", obj{"policies": []string{"shop"}})
	scoped := s.Post(creator, "auth/token/create", obj{"scope": []string{"shop", "default"}}).
		Want(200).Warns().Text("auth.client_token")
	s.Post(scoped, "auth/token/create", nil).Want(200).Warns()
	s.Post(scoped, "auth/token/create/other", nil).Want(200).
		Warns(warning + `["no-payroll"]; the scope is ["default" "shop"]`)
	for _, kind := range []string{"service", "batch"} {
		s.Post(creator, "auth/token/create", obj{"scope": "shop,default", "type": kind}).Want(200).
			Warns(warning + `["default" "shop"]; the scope is ["shop,default"]`)
	}
}
