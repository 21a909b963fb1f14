package cli

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestCustomerCommands(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	s.Put(apitest.RootID, "sys/policies/acl/admin", apitest.Obj{"policy": apitest.EverythingButSudo}).Want(204)
	s.Post(apitest.RootID, "auth/token/roles/old", apitest.Obj{"allowed_policies": "admin"}).Want(204)
	for _, customer := range []string{"acme", "umbrella", ""} {
		s.Post(apitest.RootID, "auth/token/create/old", apitest.Obj{"meta": apitest.Obj{"customer": customer}}).Want(200)
	}
	runScript(t, s, "customer", `!issue acme → want one token role with key_plan
!setup shop → at least one -plan
!setup shop -plan=free → want a new name
!setup shop -plan=free=1 -plan=free=2 → want a new name
!setup shop -plan=free=5 -policy=root → a policy that you have written
!setup shop -plan=free=5 -policy=missing → No policy is named
!setup admin -plan=free=5 → the policy admin exists with other settings
!plan read free → No plan is named
setup shop -plan=free=5 -plan=pro=0 → Created the gateway shop
setup shop -plan=free=5 -plan=pro=0 → Kept the token role shop
!setup shop -plan=free=6 → the plan free exists with other settings
!issue acme -role=old → want one token role with key_plan
!issue acme -field=accessor → use -field=key
!issue acme -plan= → -plan is empty
issue acme acme -field=key → shop_live_
!issue globex acme -plan=pro → has the plan free
issue globex -plan=pro -format=json → "customer": "globex"
!issue initech ACME → shop_live_
read globex -field=plan → pro
!add-keys → either accessors or -filter
!add-keys -filter=role=="old" → Added 1 key, and found 0 added already, but could not add 2
!add-keys -filter=role=="old" -plan=pro → Added 1 key, and found 1 added already, but could not add 1
read acme -field=keys → 3
setup wiki -plan=free=5 -policy=admin → Kept the plan free
!issue acme → found ["shop" "wiki"]`)
}
