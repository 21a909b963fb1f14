package cli

import (
	"net/http/httptest"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestCustomerCommands(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	s.Put(apitest.RootID, "sys/policies/acl/admin", apitest.Obj{"policy": apitest.EverythingButSudo}).Want(204)
	s.Post(apitest.RootID, "auth/token/roles/old", apitest.Obj{"allowed_policies": "earlier"}).Want(204)
	for _, customer := range []string{"acme", "umbrella", ""} {
		s.Post(apitest.RootID, "auth/token/create/old", apitest.Obj{"meta": apitest.Obj{"customer": customer}}).Want(200)
	}
	runScript(t, s, "customer", `!issue acme → want one token role with key_plan
!setup shop → at least one -plan
!setup shop -plan=free → want a new name
!setup shop -plan=free=1 -plan=free=2 → want a new name
!setup shop -plan=free=5 -policy=root → a policy that you have written
!setup shop -plan=free=5 -policy=missing → No policy is named
!setup admin -plan=free=5 → the policy admin exists with other settings: choose another name, or write
!setup shop -plan=free=5 -policy= → -policy is empty
!setup shop -plan=free=5 -trusted-address=bogus → want an address or a network
!list -filter=x → select customers with -search
!plan read free → No plan is named
setup shop -plan=free=5 -plan=pro=0 → Created the gateway shop
setup shop -plan=free=5 -plan=pro=0 → Kept the token role shop
!setup shop -plan=free=6 → the plan free exists with other settings
!setup shop -plan=free=5 -trusted-address=10.0.0.0/8 → the gateway shop exists with other settings
!issue acme -role=old → want one token role with key_plan
!issue acme -field=accessor → use -field=key
!issue acme -plan= → -plan is empty
issue acme acme -field=key → shop_live_
!issue globex acme -plan=pro → has the plan free
issue globex -plan=pro -format=json → "customer": "globex"
!issue initech ACME → shop_live_
read globex -field=plan → pro
!add-keys → either accessors or -filter
!add-keys -trust-metadata -filter=role=="old" → Added 1 key, and found 0 added already, but could not add 2
!add-keys -trust-metadata -filter=role=="old" -plan=pro → Added 1 key, and found 1 added already, but could not add 1
read acme -field=keys → 3
setup wiki -plan=free=5 -policy=admin → Kept the plan free
!issue acme → found ["shop" "wiki"]`)
}

func TestCustomerSetupGrantsNothingThroughExistingObjects(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	s.Post(apitest.RootID, "auth/token/create", apitest.Obj{"policies": "oftoken"}).Want(200)
	s.Post(apitest.RootID, "auth/token/roles/other", apitest.Obj{"allowed_policies": "ofrole"})
	s.Post(apitest.RootID, "identity/group", apitest.Obj{"name": "g", "policies": "ofgroup"}).Want(200)
	s.CreateBob("staff", apitest.Obj{"token_policies": "ofuser"})
	runScript(t, s, "customer", `!setup oftoken -plan=free=5 → lists a policy oftoken already
!setup ofrole -plan=free=5 → auth/token/roles/other lists
!setup ofgroup -plan=free=5 → lists a policy ofgroup already
!setup ofuser -plan=free=5 → auth/staff/users/bob lists
setup shop -plan=free=5 → Success`)
	for _, wider := range []apitest.Obj{
		{"allowed_policies_glob": "*"}, {"allowed_policies_glob": "", "allowed_entity_aliases": "*"},
	} {
		s.Post(apitest.RootID, "auth/token/roles/shop", wider)
		runScript(t, s, "customer", "!setup shop -plan=free=5 → the token role shop exists with other settings")
	}
}

func TestCustomerKeysStayWithinTheirRole(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	runScript(t, s, "customer", "setup shop -plan=free=5 → Success")
	s.Post(apitest.RootID, "auth/token/roles/shop", apitest.Obj{"key_known_customers_only": true}).Want(204)
	s.Post(apitest.RootID, "auth/token/roles/old", apitest.Obj{"allowed_policies": "shop"}).Want(204)
	old := s.Post(apitest.RootID, "auth/token/create/old", nil).Want(200).Text("auth.accessor")
	runScript(t, s, "customer", `!issue typo -plan=free → only to existing customers
!read typo → No customer is named
add-keys -customer=acme -plan=free `+old+` → refuses checks with a cost above 1`)
	runScript(t, s, "token", `!create -budget-requests=5 -budget-refill=day -budget-warn-percent=300 → from 0 to 100
!create -budget-requests=5 -budget-refill=day -budget-kept-periods=256 → from 0 to 100`)

	s.Put(apitest.RootID, "sys/policies/acl/issuer",
		apitest.Obj{"policy": `path "auth/token/create/*" { capabilities = ["update"] }`}).Want(204)
	issuer := s.Post(apitest.RootID, "auth/token/create", apitest.Obj{"policies": "issuer"}).Text("auth.client_token")
	server := httptest.NewServer(s.Handler)
	defer server.Close()
	vars := map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": issuer}
	for role, works := range map[string]bool{"shop": true, "old": false} {
		if r := runCLI(t.Context(), vars, "", "customer", "issue", "-role="+role, "acme"); (r.code == 0) != works {
			t.Errorf("role %s: got %+v, want success: %v", role, r, works)
		}
	}
}

func TestCustomerSetupCountsUses(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	runScript(t, s, "customer", "setup shop -plan=free=5 → Success")
	s.Get(apitest.RootID, "sys/grove/gateways/shop").Is("data.charge", true)
	s.Post(apitest.RootID, "sys/grove/gateways/shop", apitest.Obj{"charge": false}).Want(204)
	runScript(t, s, "customer", "setup shop -plan=free=5 → Success")
	s.Get(apitest.RootID, "sys/grove/gateways/shop").Is("data.charge", false)
}
